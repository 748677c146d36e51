"""Disks that hang, are slow, frozen or damaged. No library is preloaded, so it works on etcd too.

Every fault ends when the test's process does, also if that process is killed.
"""

import fcntl
import os
import pathlib
import shutil
import struct
import subprocess
import tempfile

from harness.server import ServerFailure

FIFREEZE, FITHAW = 0xC0045877, 0xC0045878
COMMIT_HEADER_BYTES = 58  # storage/engine/wal/log_format.h
SIZES_OFFSET = 22  # of the changes, and of the attachments
# Mounts a volume of $1 bytes, and removes it when the input ends. Nobody can kill a process that
# waits for a frozen volume, so a process that outlives the test must thaw the volume.
VOLUME_KEEPER = """
trap '' HUP INT TERM PIPE
if truncate -s "$1" image && mkfs.ext4 -q -m 0 image && mkdir disk && mount -o loop image disk; then
  echo mounted
  read -r _
  fsfreeze --unfreeze disk
  umount --lazy disk
fi
rm -f image; rmdir disk; rmdir "$PWD"
"""


class Volume:
    """A file system of its own at `path`. Leave it by `with`."""

    def __init__(self, size_bytes):
        folder = tempfile.mkdtemp(prefix="syntropy-volume-")
        self.path = os.path.join(folder, "disk")
        self.keeper = subprocess.Popen(
            ["sh", "-c", VOLUME_KEEPER, "-", str(size_bytes)], cwd=folder, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, start_new_session=True)
        if self.keeper.stdout.readline() != "mounted\n":
            raise ServerFailure(f"no volume can be mounted: {self.keeper.communicate()[1].strip()}")

    def leave_room(self, room_bytes):
        """Takes all other free space with a file, and returns that file's path."""
        filler = os.path.join(self.path, "filler")
        with open(filler, "wb") as file:
            self._check_own(file.fileno())
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(self.path).free - room_bytes)
        return filler

    def freeze(self):
        """Every write waits. Returns the function that thaws the volume."""
        self._control(FIFREEZE)
        return lambda: self._control(FITHAW)

    def _control(self, request):
        descriptor = os.open(self.path, os.O_RDONLY)
        try:
            self._check_own(descriptor)
            fcntl.ioctl(descriptor, request, 0)
        finally:
            os.close(descriptor)

    def _check_own(self, descriptor):
        """In a plain folder, a fault would hit the machine's own file system."""
        if os.fstat(descriptor).st_dev == os.stat(os.path.dirname(self.path)).st_dev:
            raise ServerFailure(f"{self.path} is not mounted")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.keeper.communicate()


def delay_syncs(server, delay_s):
    """Each sync of the server waits so long. Returns the function that ends this."""
    return _delay(server, "fsync,fdatasync", delay_s)


def delay_writes(server, files, delay_s):
    """Each write to one of the files waits so long. Returns the function that ends this."""
    return _delay(server, "write,writev,pwrite64", delay_s, *(f"-P{path}" for path in files))


def _delay(server, calls, delay_s, *filters):
    tracer = subprocess.Popen(
        ["setpriv", "--pdeathsig", "KILL", "strace", "-f", "-o", os.devnull, "-e", f"trace={calls}",
         "-e", f"inject={calls}:delay_enter={int(delay_s * 1e6)}", *filters, f"-p{server.pid()}"],
        stderr=subprocess.PIPE, text=True)

    def end():
        tracer.kill()  # the kernel lets the waiting calls go on
        tracer.communicate()
    said = tracer.stderr.readline()
    if " attached" not in said:
        end()
        raise ServerFailure(f"strace can't delay {calls}: {said.strip()}")
    return end


def why_syncs_cannot_be_delayed():
    """None if they can."""
    if shutil.which("strace") is None:
        return "there is no strace"
    tried = subprocess.run(["strace", "-o", os.devnull, "true"], capture_output=True, text=True,
                           check=False)
    return f"strace doesn't work here: {tried.stderr.strip()}" if tried.returncode else None


def _newest_with(files, text):
    """The path and the bytes of the newest file that has the text."""
    for path in sorted(files, key=os.path.getmtime, reverse=True):
        content = pathlib.Path(path).read_bytes()
        if text in content:
            return path, content
    raise ServerFailure(f"no file of the log has {text}: {files}")


def _flip(path, content, offset):
    with open(path, "r+b") as file:
        file.seek(offset)
        file.write(bytes([content[offset] ^ 1]))


def _middle(content, text):
    """An offset of the text, with as many of its kind before as after."""
    offset = -1
    for _ in range(content.count(text) // 2 + 1):
        offset = content.index(text, offset + 1)
    return offset


def flip_in_the_middle(files, text):
    """Flips a bit of a write in the middle of the log. Writes are known by `text`."""
    path, content = _newest_with(files, text)
    _flip(path, content, _middle(content, text))


def flip_in_the_last_write(files, text):
    path, content = _newest_with(files, text)
    _flip(path, content, content.rindex(text))


def cut_in_the_middle(files, text):
    """Cuts Syntropy's log between two commits, so that the rest looks whole."""
    path, content = _newest_with(files, text)
    end, middle = 0, _middle(content, text)
    while end < middle:
        assert content[end:end + 1] == b"M", f"no commit begins at {end} of {path}"
        end += COMMIT_HEADER_BYTES + sum(struct.unpack_from("<QI", content, end + SIZES_OFFSET))
    os.truncate(path, end)
