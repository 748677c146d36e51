"""The life of the packages on an empty Debian 12: debian_test.py <folder of this build>.

The dependencies of libsyntropy-dev are large. Only with SYNTROPY_SOAK are they installed, and the
embedding example is built with them, which needs micromamba. Exits with 77 if this machine cannot
boot such a system.
"""

import os
import re
import sys
import tempfile
import unittest
from pathlib import Path

from debian_root import booted, obstacle, run, wait_for

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tools"))
from package_support.debian_root import bootstrap  # noqa: E402

TOP = Path(__file__).resolve().parents[2]
BUILD = sys.argv.pop()
SOAK = bool(os.environ.get("SYNTROPY_SOAK"))
PORTS = {"syntropy": 7379, "syntropy@second": 7380}  # in the container's own network
NAMES = "syntropy-server syntropy-tools libsyntropy-dev"
MANUAL = "/usr/share/doc/syntropy-server/manual"
KEYS = 5000


class Packages(unittest.TestCase):
    def setUp(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        packages, root = folder / "packages", folder / "system"
        run(TOP / "tools/package", "--from", BUILD, "--output", packages, "--revision", "2")
        wanted = {"systemd", "logrotate", "redis-tools", *(["libc6-dev", "make"] * SOAK)}
        for package in packages.glob("*.deb" if SOAK else "syntropy-*.deb"):
            depends = run("dpkg-deb", "--field", package, "Depends")
            wanted |= {item.split()[0] for item in depends.split(",")}
        bootstrap(root, sorted(wanted))
        packages.rename(root / "packages")
        if SOAK:
            run(TOP / "tools/install-toolchain", root / "opt/toolchain")
        self.sh = self.enterContext(booted(root))

    def ask(self, unit, command):
        return self.sh(f"redis-cli -p {PORTS[unit]} {command}")

    def pid(self, unit):
        return int(self.sh(f"systemctl show --value -p MainPID {unit}"))

    def assert_data_and_settings(self, unit):
        self.assertEqual(self.ask(unit, "dbsize"), str(KEYS))
        self.assertEqual(self.ask(unit, f"get key{KEYS}"), unit)
        self.assertEqual(self.ask(unit, "config get appendfsync"), "appendfsync\nalways")

    def test_from_installation_to_purge(self):
        try:
            for step in (self.install, self.check_library, self.add_instance, self.check_hardening,
                         self.write, self.archive, self.rotate_log, self.crash, self.upgrade,
                         self.upgrade_while_disabled, self.remove, self.purge):
                print(step.__name__, flush=True)
                step()
        except AssertionError:
            print(self.sh("journalctl -n 40; tail /var/log/syntropy/* || true"))
            raise

    def install(self):
        # The same server with a lower revision stands for an older one. tests/release opens the
        # data of the real release.
        self.sh("""dpkg-deb --raw-extract /packages/syntropy-server_*.deb /older
                   sed -i '/^Version:/s/-2$/-1/' /older/DEBIAN/control
                   dpkg-deb -Znone --build /older /older.deb
                   dpkg -i /older.deb /packages/syntropy-tools_*.deb""")
        self.assertEqual(self.sh("systemctl is-enabled syntropy"), "enabled")
        self.assertEqual(self.ask("syntropy", "ping"), "PONG")
        self.sh("""cd /usr/share
                   ls man/man1/syntropy{,d,-cluster-create}.1.gz
                   ls bash-completion/completions/syntropy{,d}""")

    def check_library(self):
        self.sh(f"""dpkg -i {'' if SOAK else '--force-depends'} /packages/libsyntropy-dev_*.deb
                    ls /usr/include/syntropy/node.h
                    dpkg -S libsyntropy.a syntropy-config.cmake""")
        if SOAK:
            self.sh(f"""PATH=/opt/toolchain/bin:$PATH
                        cmake -S {MANUAL}/examples/embedded -B /example; cmake --build /example""")
            self.assertIn("3 users", self.sh("/example/embedded /example/data"))

    def add_instance(self):
        self.sh("""echo 'port 7380' >/etc/syntropy/second.conf
                   systemctl enable --now syntropy@second
                   test -d /var/lib/syntropy-second/data""")

    def check_hardening(self):
        for unit in PORTS:
            self.assertEqual(self.sh(f"systemd-analyze verify --man=no {unit}.service 2>&1"), "")
            report = self.sh(f"systemd-analyze security --offline=yes {unit}.service")
            exposure = float(re.search(r"Overall exposure level .*: ([\d.]+)", report)[1])
            print(f"  exposure of {unit}: {exposure}")
            self.assertLessEqual(exposure, 1.5, report)
            process = f"/proc/{self.pid(unit)}"
            self.assertEqual(self.sh(f"stat -c %U {process}"), "syntropy")
            self.assertIn("Read-only", self.sh(f"! touch {process}/root'/var/probe' 2>&1"))

    def write(self):
        script = f"for i = 1, {KEYS} do redis.call('set', 'key' .. i, ARGV[1]) end"
        for unit, port in PORTS.items():
            self.assertEqual(self.ask(unit, "config set appendfsync always"), "OK")
            self.assertEqual(self.ask(unit, "config rewrite"), "OK")
            self.ask(unit, f'eval "{script}" 0 {unit}')
            self.sh(f'syntropy verify "$(syntropy snapshot -p {port} --timeout 120)"')

    def archive(self):
        self.assertEqual(self.sh("systemd-analyze verify --man=no syntropy-archive.service 2>&1"),
                         "")
        self.sh("""cd /etc/syntropy
                   echo 'ARCHIVE_OPTIONS=/var/lib/syntropy-backups -p 7380' >archive.env
                   systemctl enable --now syntropy-archive""")
        wait_for(lambda: "backup_age_seconds:" in self.ask("syntropy@second", "info"), "a backup")
        self.sh("syntropy backup verify /var/lib/syntropy-backups; rm /etc/syntropy/archive.env")

    def rotate_log(self):
        self.sh("""logrotate --force /etc/logrotate.d/syntropy-server
                   test -s /var/log/syntropy/syntropy.log.1""")
        self.ask("syntropy", "save")  # is logged
        wait_for(lambda: self.sh("find /var/log/syntropy -name syntropy.log"), "a new log file")

    def crash(self):
        killed = self.pid("syntropy")
        self.assertGreater(killed, 1)
        self.sh(f"kill -9 {killed}")
        wait_for(lambda: self.pid("syntropy") not in (0, killed), "a restart")
        self.sh("systemctl start syntropy")  # waits until it is ready
        self.assert_data_and_settings("syntropy")

    def upgrade(self):
        before = {unit: self.pid(unit) for unit in PORTS}
        self.sh("dpkg -i /packages/syntropy-server_*.deb")
        for unit in PORTS:
            self.assertNotEqual(self.pid(unit), before[unit])
            self.assert_data_and_settings(unit)
            self.assertEqual(self.ask(unit, "config rewrite"), "OK")
        self.assertEqual(self.sh("stat -c '%U %a' /etc/syntropy/syntropy.conf"), "syntropy 640")

    def upgrade_while_disabled(self):
        self.sh("systemctl disable --now syntropy; dpkg -i /packages/syntropy-server_*.deb")
        self.assertEqual(self.pid("syntropy"), 0)
        self.assertEqual(self.sh("! systemctl is-enabled syntropy"), "disabled")
        self.sh("systemctl enable --now syntropy")

    def remove(self):
        running = [self.pid(unit) for unit in (*PORTS, "syntropy-archive")]
        self.sh(f"dpkg --remove {NAMES}")
        for pid in running:
            self.sh(f"test ! -e /proc/{pid}")
        self.assertEqual(self.sh("find /usr -name '*syntropy*'"), "")
        self.sh("dpkg -i /packages/syntropy-server_*.deb")
        self.assert_data_and_settings("syntropy")

    def purge(self):
        self.assertIn("/var/lib/syntropy are kept", self.sh(f"dpkg --purge {NAMES}"))
        left = self.sh("find /etc /usr /var -name '*syntropy*' -prune | sort").split()
        self.assertEqual(left, ["/etc/syntropy", "/var/lib/syntropy", "/var/lib/syntropy-backups",
                                "/var/lib/syntropy-second"])
        self.assertEqual(self.sh("ls /etc/syntropy"), "second.conf")
        self.sh("dpkg -i /packages/syntropy-server_*.deb")
        self.assertEqual(self.ask("syntropy", "dbsize"), str(KEYS))


if __name__ == "__main__":
    if why := obstacle():
        print(f"skipped: cannot boot an empty Debian 12 here: {why}")
        sys.exit(77)
    unittest.main()
