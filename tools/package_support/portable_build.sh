# shellcheck shell=bash
# Builds the two programs for the portable archive. tools/package reads this file, and has `top` and `die`.
# Each function builds in the folder $1, and leaves all libraries below $1/packages.
# shellcheck disable=SC2154

configure_and_build() {
  local folder=$1
  shift
  [[ -f $folder/build.ninja ]] || cmake -S "$top" -B "$folder" -G Ninja -DCMAKE_BUILD_TYPE=Release \
    -DSYNTROPY_BUILD_TESTS=OFF -DSYNTROPY_BUILD_C_LIBRARY=OFF "$@" || die "cmake failed, see above"
  cmake --build "$folder" --target syntropyd syntropy || die "the build failed, see above"
}

# Makes Debian's static library $2 that of the package $3 of pkg-config. It needs no new function of glibc.
borrow_library() {
  local prefix=$1 file=$2 name=$3
  cp "/usr/lib/$(uname -m)-linux-gnu/lib$file.a" "$prefix/lib/"
  printf '%s\n' "Name: $name" "Description: $name" "Version: 5.1" "Cflags: -I$prefix/include/lua5.1" \
    "Libs: -L$prefix/lib -l$file" >"$prefix/lib/pkgconfig/$name.pc"
}

# conda-forge has no Lua 5.1 with these modules. Its jemalloc lacks aligned_alloc(), so its free() would
# get memory of glibc.
borrow_from_debian() {
  local prefix=$1 name
  [[ ! -f $prefix/lib/pkgconfig/jemalloc.pc ]] || return 0
  cp -rn /usr/include/lua5.1 /usr/include/jemalloc "$prefix/include/"
  cp -n "/usr/include/$(uname -m)-linux-gnu/lua5.1-deb-multiarch.h" "$prefix/include/lua5.1/"
  for name in lua5.1-cjson lua5.1-bitop lua5.1; do
    borrow_library "$prefix" "$name" "$name"
  done
  borrow_library "$prefix" jemalloc_pic jemalloc
}

# With conda-forge's compiler and libraries. glibc 2.28 is its oldest one that has preadv2.
build_for_old_glibc() {
  local folder=$1 prefix=$1/packages system=linux-64
  [[ $(uname -m) == x86_64 ]] || system=linux-$(uname -m)
  "$top/tools/install-packages" build archive
  "$top/tools/install-packages" --conda "$prefix" gxx=16 "sysroot_$system=2.28" 'rocksdb=*=*default' \
    libboost-devel fmt 'spdlog>=1.17' libprotobuf cli11 nlohmann_json libcurl openssl xxhash lz4-c \
    zstd zlib liblzf simdjson re2 libcbor
  borrow_from_debian "$prefix"
  PKG_CONFIG_LIBDIR=$prefix/lib/pkgconfig configure_and_build "$folder" \
    "-DCMAKE_CXX_COMPILER=$prefix/bin/g++" "-DCMAKE_PREFIX_PATH=$prefix" \
    -DCMAKE_FIND_USE_CMAKE_SYSTEM_PATH=OFF -DCMAKE_CXX_STANDARD_LIBRARIES=-ldl \
    "-DCMAKE_EXE_LINKER_FLAGS=-L$prefix/lib -Wl,-rpath,$prefix/lib"
}

# With conda-forge's newest cross compiler and Debian's libraries for arm64, so for the glibc of this
# Debian release.
cross_build_for_arm64() {
  local folder=$1 root=$1/packages triplet=aarch64-linux-gnu compiler
  local -a libraries
  "$top/tools/install-packages" build archive cross
  read -ra libraries <<<"$("$top/tools/install-packages" --libraries | tr '\n' ' ')"
  [[ -d $root/usr/lib/$triplet ]] ||
    support debian_root --arch arm64 --variant extract "$root" libc6-dev libstdc++6 "${libraries[@]}"
  "$top/tools/install-packages" --conda "$folder/compiler" 'gxx_impl_linux-aarch64>=15'
  compiler=$folder/compiler/bin/aarch64-conda-linux-gnu-g++
  # The archive takes its libraries from the root, and Debian's libstdc++ is too old for this compiler.
  cp --remove-destination "$("$compiler" -print-file-name=libstdc++.so.6)" "$root/usr/lib/$triplet/"
  # These files name libraries by absolute paths.
  sed -i -E "s|([\";])/usr|\1$root/usr|g" "$root/usr/lib/$triplet"/cmake/{Snappy,rocksdb}/*Targets*.cmake
  PKG_CONFIG_SYSROOT_DIR=$root PKG_CONFIG_LIBDIR=$root/usr/lib/$triplet/pkgconfig:$root/usr/share/pkgconfig \
    configure_and_build "$folder" -DCMAKE_SYSTEM_NAME=Linux -DCMAKE_SYSTEM_PROCESSOR=aarch64 \
    "-DCMAKE_CXX_COMPILER=$compiler" "-DCMAKE_SYSROOT=$root" \
    "-DCMAKE_CXX_FLAGS=-idirafter $root/usr/include/$triplet -B$root/usr/lib/$triplet" \
    -DCMAKE_FIND_ROOT_PATH_MODE_PROGRAM=NEVER -DCMAKE_FIND_ROOT_PATH_MODE_PACKAGE=ONLY \
    -DCMAKE_FIND_ROOT_PATH_MODE_LIBRARY=ONLY -DCMAKE_FIND_ROOT_PATH_MODE_INCLUDE=ONLY \
    "-DCMAKE_EXE_LINKER_FLAGS=-Wl,-rpath-link,$root/lib/$triplet:$root/usr/lib/$triplet"
}
