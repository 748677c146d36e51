# shellcheck shell=bash
# Starts the member on the store that its volume has. The arguments are options of the server.
# A new store is in the folder `data`. A StatefulSet without this chart has left it in the volume itself.
volume=/var/lib/syntropy
has_store() {
  [[ -e $1/CURRENT ]] || compgen -G "$1/MANIFEST-*" >/dev/null || compgen -G "$1/*.sst" >/dev/null
}
if has_store $volume && has_store $volume/data; then
  echo "This volume has two stores: an older one in $volume, and a newer one in $volume/data." \
    "Choose one with: helm upgrade --reuse-values --set options.dir=FOLDER" | tee /dev/termination-log >&2
  exit 1
fi
if has_store $volume; then
  set -- "$@" --dir $volume
fi
exec syntropyd /etc/syntropy/syntropy.conf "$@"
