"""An empty Debian 12 system in a folder, booted with its own systemd, in a network of its own."""

import contextlib
import os
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "DEBIAN_FRONTEND": "noninteractive",
               "LC_ALL": "C.UTF-8"}
NAME = f"syntropy-test-{os.getpid()}"  # of the container and its control groups
HOST_HAS_SYSTEMD = os.path.isdir("/run/systemd/system")


def run(*command, **options):
    """What the command printed. Fails the test if the command fails."""
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          check=False, **options)
    assert done.returncode == 0, f"{command}:\n{done.stdout[-4000:]}{done.stderr[-4000:]}"
    return done.stdout.strip()


def wait_for(condition, what):
    deadline = time.monotonic() + 120
    while not (result := condition()):
        assert time.monotonic() < deadline, f"timed out after 120 s waiting for {what}"
        time.sleep(0.1)
    return result


def own_cgroups():
    """The folders of this process in the hierarchies in which systemd tracks processes."""
    top = Path("/sys/fs/cgroup")
    mounts = {"name=systemd": top / "systemd",
              "": top if (top / "cgroup.procs").exists() else top / "unified"}
    rows = (line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines())
    folders = (mounts[name] / path[1:] for _, name, path in rows if name in mounts)
    return [folder for folder in folders if folder.is_dir()]


def obstacle():
    """Why this machine cannot make such a system, or None."""
    if "VERSION_CODENAME=bookworm" not in Path("/etc/os-release").read_text():
        return "packages for Debian 12 must be built on Debian 12"
    if os.geteuid() != 0:
        return "it needs root"
    for program in ("mmdebstrap", "systemd-nspawn"):
        if not shutil.which(program):
            return f"{program} is not installed"
    if subprocess.call(["unshare", "--net", "--pid", "--fork", "--mount-proc", "true"]) != 0:
        return "namespaces are not allowed"
    if not any(os.access(folder, os.W_OK) for folder in own_cgroups()):
        return "control groups are not writable"
    return None


@contextlib.contextmanager
def child_cgroups(name):
    """If no systemd gives the container a scope, these keep it apart from other processes."""
    folders = [] if HOST_HAS_SYSTEMD else [parent / name for parent in own_cgroups()]
    try:
        for folder in folders:
            folder.mkdir(exist_ok=True)
        yield folders
    finally:
        for folder in folders:
            for path, _, _ in os.walk(folder, topdown=False):
                with contextlib.suppress(OSError):
                    os.rmdir(path)


def find_init(container, console):
    """The process id of the container's systemd once it takes requests, else None."""
    assert container.poll() is None, f"systemd-nspawn has ended:\n{console.read_text()}"
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            status = (process / "status").read_text()
            if (f"\nPPid:\t{container.pid}\n" in status and status.startswith("Name:\tsystemd\n")
                    and (process / "root/run/systemd/private").exists()):
                return process.name
    return None


@contextlib.contextmanager
def booted(root, suffix="", options=("--private-network",)):
    """Yields a function that runs a bash script in the system and returns what it printed.

    Systems that run at the same time need different suffixes. `options` go to systemd-nspawn."""
    with child_cgroups(NAME + suffix) as cgroups, tempfile.NamedTemporaryFile() as console:
        def join_cgroups():
            for folder in cgroups:
                Path(folder, "cgroup.procs").write_text("0")

        container = subprocess.Popen(
            ["setpriv", "--pdeathsig=TERM", "systemd-nspawn", "--quiet", f"--directory={root}",
             f"--machine={NAME}{suffix}", *options, "--register=no",
             "--link-journal=no", "--console=passive", "--rlimit=NOFILE=1024:4096",
             *([] if HOST_HAS_SYSTEMD else ["--keep-unit"]), "--boot", "systemd.unit=basic.target",
             "systemd.show_status=no", "systemd.mask=timers.target"],
            stdin=subprocess.DEVNULL, stdout=console, stderr=console, preexec_fn=join_cgroups)
        try:
            init = wait_for(lambda: find_init(container, Path(console.name)), "systemd to start")

            def shell(script):
                return run("nsenter", f"--target={init}", "--all", "--root", "--wd",
                           "bash", "-ec", script, env=ENVIRONMENT)

            shell("systemctl start basic.target")
            yield shell
        finally:
            container.terminate()
            container.wait()
