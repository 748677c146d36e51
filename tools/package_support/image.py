"""Makes an OCI image of the portable archive, without a container engine: image.py ARCHIVE OUTPUT.

Prints the path of the image's tar file. Needs root, mmdebstrap and umoci.
"""

import subprocess
import sys
import tempfile
from pathlib import Path

from package_support.debian_root import bootstrap

USER_ID = 737  # fixed, so that a volume stays readable with the next image
DATA = "/var/lib/syntropy"
SLIM = [f"--dpkgopt=path-exclude=/usr/share/{name}/*" for name in ("man", "locale", "info")]


def run(*command: str | Path) -> None:
    subprocess.run(command, check=True, stdout=sys.stderr)


def fill(root: Path, archive: Path) -> None:
    # The scripts of the chart need curl and jq.
    bootstrap(root, ["ca-certificates", "curl", "jq", "redis-tools"],
              options=["--variant=essential", *SLIM])
    # These tell of the machine that has built the image.
    for name in ("resolv.conf", "hostname", "apt/sources.list", "apt/apt.conf.d/99mmdebstrap"):
        (root / "etc" / name).unlink(missing_ok=True)
    run("tar", "-xf", archive, "-C", root / "usr/local", "--strip-components=1")
    run(
        "chroot", root, "sh", "-ec", f"""
        groupadd --system --gid {USER_ID} syntropy
        useradd --system --uid {USER_ID} --gid {USER_ID} --home-dir {DATA} \
            --shell /usr/sbin/nologin syntropy
        install -d -o syntropy -g syntropy -m 700 {DATA} /var/lib/syntropy-backups
        install -d /etc/syntropy
        printf 'bind * -::*\\ndir {DATA}\\n' >/etc/syntropy/syntropy.conf""")


def main(archive: Path, output: Path) -> None:
    version = archive.name.split("-")[1]
    result = output / archive.name.replace(".tar.gz", ".oci.tar")
    with tempfile.TemporaryDirectory() as staging:
        root, layout = Path(staging, "root"), Path(staging, "layout")
        image = ["--image", f"{layout}:{version}"]
        fill(root, archive)
        run("umoci", "init", "--layout", layout)
        run("umoci", "new", *image)
        run("umoci", "insert", *image, root, "/")
        run("umoci", "config", *image, f"--config.user={USER_ID}:{USER_ID}",
            f"--config.workingdir={DATA}", f"--config.volume={DATA}",
            "--config.env=PATH=/usr/local/bin:/usr/bin:/bin", "--config.entrypoint=syntropyd",
            "--config.entrypoint=/etc/syntropy/syntropy.conf", "--config.exposedports=7379/tcp",
            "--config.exposedports=17379/tcp", "--config.stopsignal=SIGTERM",
            f"--config.label=org.opencontainers.image.version={version}",
            "--config.label=org.opencontainers.image.licenses=Apache-2.0")
        run("umoci", "gc", "--layout", layout)
        run("tar", "-cf", result, "-C", layout, ".")
    print(result)


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
