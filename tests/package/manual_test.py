"""Runs the examples of the README and the manual: manual_test.py [cases] <folder of this build>.

Most cases boot Debian systems with the packages. All read their commands from the pages. A run of
all cases fails if an example is left that no case has taken, and that the lists below don't
excuse. tools/test --manual starts it.
"""

import atexit
import functools
import os
import re
import shlex
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

from debian_root import booted, obstacle, run, wait_for
from harness import buckets, netns
from machine import Machine
from manual_pages import TOP, example, lines, transcript, untaken
from package_support.debian_root import bootstrap
from release_cases import Archive, Image, Workflows, dead_links, packages  # noqa: F401

BUILD = Path(sys.argv.pop())
HOSTS = f"""127.0.0.1 localhost
{netns.SUBNET}.1 a.example new node-host db1 one eu1
{netns.SUBNET}.2 b.example old old-host redis-host db2 other
{netns.SUBNET}.3 c.example
"""
OPEN = "--bind '*' --protected-mode no"
# Pages whose blocks are formats, pictures, help texts, or steps for those who change the code.
NO_EXAMPLES = {
    "cli", *(f"internals/{page}"
             for page in ("adding-a-command", "adding-a-type", "architecture", "backup-format",
                          "building", "bus", "durability", "embedding", "membership", "merkle",
                          "replication", "resp", "row-format"))
}
NEED_THE_SOURCE = (("README", "tools/test"), ("install", "cmake --install"))


def package(root, *options):
    """Packages this build for the system in `root`."""
    run(TOP / "tools/package", *options, "--from", BUILD, "--output", root)


@functools.cache
def debian_system():
    """Its root. The packages are installed, and /opt has a later revision of them."""
    folder = Path(tempfile.mkdtemp())
    atexit.register(shutil.rmtree, folder)  # cases of another module run in between
    root = folder / "system"
    package(folder / "first")
    wanted = {
        "systemd", "apt", "curl", "iproute2", "openssh-server", "openssl", "prometheus",
        "python3", "redis-server"
    }
    for deb in folder.glob("first/syntropy-*.deb"):
        wanted |= {item.split()[0] for item in run("dpkg-deb", "-f", deb, "Depends").split(",")}
    bootstrap(root, sorted(wanted))
    shutil.copytree(folder / "first", root / "root", dirs_exist_ok=True)
    package(root / "opt", "--revision", "2")
    (root / "etc/hosts").write_text(HOSTS)
    with booted(root) as shell:
        assert "healthy" in shell("cd /root\n" + example("install", "syntropy status"))
        shell("""systemctl stop syntropy; find /var/lib/syntropy -mindepth 1 -delete
                 ssh-keygen -q -N '' -t ed25519 -f ~root/.ssh/id_ed25519; cd ~root/.ssh
                 cp id_ed25519.pub authorized_keys
                 echo 'StrictHostKeyChecking accept-new' >config"""
              )
    return root


class Example(unittest.TestCase):
    def boot(self, count=1):
        """Machines with the packages, on which nothing runs yet. The first is `self.a`."""
        self.network = self.enterContext(netns.Network())
        machines = []
        for number in range(count):
            place = self.network.add(str(number))
            network = f"--network-namespace-path={netns.NETNS_FOLDER}/{place.namespace}"
            shell = self.enterContext(booted(debian_system(), f"-{number}",
                                             [network, "--volatile=overlay"]))
            machines.append(Machine(shell, place))
        self.a = machines[0]
        return machines

    def run(self, result=None):
        method = getattr(self, self._testMethodName)

        def with_logs():
            try:
                method()
            except AssertionError:
                print(self.a.sh("journalctl -n 40; tail /var/log/syntropy/* || true"))
                raise
        setattr(self, self._testMethodName, with_logs)
        return super().run(result)

    def check(self, script, wanted="", code=0):
        got, output = self.a.attempt(script)
        self.assertEqual(got, code, f"{script}:\n{output}")
        self.assertIn(wanted, output, script)
        return output

    def confirm(self, command, wanted):
        """Runs it in a terminal, and answers its question."""
        self.check(f"echo yes | script -qec {shlex.quote(command)} /dev/null", wanted)

    def cluster_on_one_machine(self):
        """As tools/run --cluster 6 makes it, with two empty nodes. Returns the units by port."""
        self.boot()
        units = {port: self.start_cluster_node(port) for port in range(7379, 7387)}
        nodes = " ".join(f"127.0.0.1:{port}" for port in range(7379, 7385))
        self.check(f"syntropy cluster create {nodes} --replicas 1 --yes")
        self.a.fill()
        return units

    def start_cluster_node(self, port):
        return self.a.serve(f"syntropyd --port {port} --cluster-enabled yes", port)


class Installation(Example):
    def test_instances_another_folder_and_an_upgrade(self):
        (a,) = self.boot()
        a.sh("systemctl start syntropy")
        a.fill()
        self.check(example("install", "second.conf"))
        self.assertEqual(a.ask("PING", 7380), "PONG")
        self.check(example("install", "install -d"))
        a.write("/etc/systemd/system/syntropy.service.d/override.conf",
                example("install", "ReadWritePaths"))
        a.sh("""systemctl daemon-reload; systemctl stop syntropy
                mv /var/lib/syntropy/* /srv/syntropy
                echo 'dir /srv/syntropy' >>/etc/syntropy/syntropy.conf; systemctl start syntropy""")
        self.check(f"cd /opt; {lines('install', 'apt-get')[0]}", "Setting up syntropy-server")
        self.assertEqual(a.ask("DBSIZE"), "100")
        self.assertIn("/srv/syntropy", a.ask("CONFIG GET dir"))

    def test_no_link_of_the_package_is_dead(self):
        self.boot()
        run("dpkg-deb", "--extract", next(debian_system().glob("opt/syntropy-server_*.deb")),
            folder := Path(self.enterContext(tempfile.TemporaryDirectory())))
        self.assertEqual(dead_links(folder / "usr/share/doc"), [])

    def test_ways_to_configure(self):
        (a,) = self.boot()
        a.write("/etc/syntropy.conf", example("sizing", "maxmemory"))
        *starts, check, show_help = lines("configuration", "# the defaults")
        for line in starts:
            port = 7400 if "7400" in line else 7379
            unit = a.serve(line, port)
            policy = "allkeys-lru" if "syntropy.conf" in line else "noeviction"
            self.assertIn(policy, a.ask("CONFIG GET maxmemory-policy", port))
            a.stop(unit)
        self.check(check)
        self.check(show_help, "maxmemory-policy")
        a.write("/etc/syntropy.conf", "\n" * 11 + "prot 1\n\nloadmodule x.so")
        errors = self.check("syntropyd /etc/syntropy.conf --port 99999", code=1)
        for line in lines("configuration", "unknown option"):
            self.assertIn(line, errors)

    def test_a_password_from_systemd(self):
        (a,) = self.boot()
        a.sh("""ln -s /usr/bin/syntropyd /usr/local/bin; echo hidden >/etc/syntropy/password
                echo 'dir /var/lib/syntropy' >/etc/syntropy.conf; : >/etc/syntropy/syntropy.conf""")
        unit = (TOP / "docs/examples/syntropy.service").read_text()
        a.write("/etc/systemd/system/own.service", unit)
        a.sh("systemctl start own; redis-cli -p 7379 PING; systemctl stop own")
        a.write("/etc/systemd/system/own.service",
                "[Service]\n" + example("configuration", "LoadCredential"))
        a.sh("systemctl daemon-reload; systemctl start own")
        a.await_output("redis-cli -p 7379 PING", "NOAUTH")
        self.check("redis-cli -p 7379 -a hidden PING", "PONG")


class OneNode(Example):
    def test_commands(self):
        (a,) = self.boot()
        a.serve("syntropyd")
        for request, (reply,) in transcript("internals/scripts", "EVAL", "> "):
            self.check(f"echo {shlex.quote(request)} | redis-cli -p 7379 --no-raw", reply)
        self.check(f"echo {shlex.quote(example('security', 'ACL DRYRUN'))} | redis-cli -p 7379",
                   "no permissions to access the 'prices:1' key")
        self.assertEqual(a.ask(example("internals/access", "SETUSER").replace("~* &*", "'~*' '&*'")
                               .replace(">secret", "'>secret'")), "OK")
        a.sh("redis-cli -p 7379 MSET ranking 1 ranking:new 2")
        self.check(f"echo '{example('internals/large-values', 'MULTI')}' | redis-cli -p 7379")
        self.assertEqual(a.ask("MGET ranking:old ranking").split(), ["1", "2"])
        configure, subscribe = lines("internals/waiting", "PSUBSCRIBE")
        self.check(configure, "OK")
        a.start(f"{subscribe} >events")
        a.await_output("redis-cli -p 7379 SET k v; cat events", "__keyevent@0__:set")
        self.check(example("json", "JSON.SET"), 'OK\n1\n[4]\n["tea"]')

    def test_feeds(self):
        (a,) = self.boot()
        a.serve("syntropyd")
        self.check(example("feed", "feed tail"), '"name":"Ann"')
        self.assertIn("MAXLEN", example("feed", "FEED CREATE name"))  # a syntax
        a.write("/srv/docs/examples/feed_to_sqlite.py",
                (TOP / "docs/examples/feed_to_sqlite.py").read_text())
        self.check("cd /srv\n" + example("feed", "feed_to_sqlite") + "\ngrep -c Ann users.db")

    def test_monitoring(self):
        (a,) = self.boot()
        a.serve(example("monitoring", "--probe-port"), 8379)
        a.await_output(example("monitoring", "/readyz"), "redis_connected_clients")
        self.check("curl --fail http://localhost:8379/", "<html")
        self.check(lines("monitoring", "syntropy status")[0], "healthy")
        a.ask("CONFIG SET requirepass other")
        a.write("prometheus.yml", "global: {scrape_interval: 1s}\n" +
                example("monitoring", "scrape_configs"))
        a.sh("cp /usr/share/doc/syntropy-server/manual/monitoring/alerts.yml .")
        a.serve("prometheus --config.file prometheus.yml", 9090, "/root")
        a.await_output("curl -s localhost:9090/api/v1/query?query=redis_connected_clients",
                       '"job":"syntropy"')

    def test_status_snapshot_verify_and_salvage(self):
        (a,) = self.boot()
        a.sh("systemctl start syntropy; mkdir /backup")
        a.fill()
        self.check(
            example("internals/tool", "syntropy snapshot") + "; syntropy verify /backup/today",
            "sound")
        a.stop("syntropy")
        verify, salvage = (example("recovering", f"syntropy {name} /var/lib/syntropy")
                           for name in ("verify", "salvage"))
        for command in (verify, salvage):
            self.assertEqual(transcript("internals/tool", f"$ {command}")[0][0], command)
        self.check(verify, "sound: no problems")
        a.sh("rm $(ls /var/lib/syntropy/*.sst | tail -1)")
        self.confirm(f"umask 077; {salvage}", "the node can be started")
        a.sh("systemctl start syntropy")
        self.assertEqual(a.ask("PING"), "PONG")

    def test_compare_and_mend(self):
        a, b = self.boot(2)
        for machine in (a, b):
            machine.serve(f"syntropyd {OPEN}")
        a.ask("HSET user:7 f17 17")
        compare, repair = lines("recovering", "syntropy repair")
        self.check(compare, "DIFFERENT", code=1)
        self.check(repair)
        self.check(transcript("internals/tool", "--mend-from")[0][0], "sound")
        self.check(example("recovering", "--mend-from"), "sound")
        a.ask("HSET user:7 f17 new")
        b.ask("HSET user:7 city Oslo")
        b.ask("SET cart:3 apple")
        ((compare, shown),) = transcript("internals/tool", "compare one:7379")
        output = self.check(compare, shown[-1], code=1)
        for line in shown[6:]:
            self.assertIn(line.partition(", written")[0], output)


class Backups(Example):
    def setUp(self):
        self.boot()

    def start_node(self, script="syntropyd"):
        self.a.serve(script, folder="/root")
        self.a.fill()

    def await_backup(self, folder):
        self.a.await_output(f"syntropy restore {folder} --dry-run --replace", "0: 100")

    def test_backup_to_a_folder_and_a_restore(self):
        self.start_node(example("backup", "syntropyd --backup-to backups"))
        self.await_backup("data/backups")
        self.a.serve("syntropyd --port 7380", 7380)
        self.check("cd data\n" + example("backup", "syntropy backup verify"), "restored: 100")
        self.check(example("internals/backups", "compare redis://"), "\nequal")

    def test_encryption(self):
        self.start_node(example("backup", "--backup-encryption-key-file"))
        self.await_backup("data/backups --encryption-key-file backup.key")
        self.check("syntropy backup verify data/backups", "key", code=2)

    def test_the_tool(self):
        self.start_node()
        create, archive = lines("backup", "syntropy backup create")
        self.check(create)
        self.check(example("internals/backups", "compare backup:"), "\nequal")
        self.a.ask("DEL user:1")
        self.a.start(archive)
        self.a.await_output("syntropy restore backups --dry-run --replace", "0: 99")

    def test_undoing_a_flush(self):
        self.start_node(example("backup", "syntropyd --backup-to backups"))
        self.await_backup("data/backups")
        self.a.ask("FLUSHALL")
        (listing, _), (restore, _) = transcript("backup", "--before 1.1")
        self.a.await_output(f"cd data; {listing}", "flush of 16 databases")
        self.check(f"cd data; {restore}")
        self.assertEqual(self.a.ask("DBSIZE"), "100")

    def bucket(self):
        """The variables that lead to a bucket of seaweedfs."""
        with self.a.place.inside():
            port = buckets.start_seaweedfs(self, self.enterContext(tempfile.TemporaryDirectory()))
        return {**buckets.CREDENTIALS, "AWS_ENDPOINT_URL": f"http://127.0.0.1:{port}"}

    @staticmethod
    def filled_in(text, variables):
        return re.sub(r"(\w+)=\.\.\.", lambda match: f"{match[1]}={variables[match[1]]}", text)

    def test_a_bucket(self):
        variables = self.bucket()
        export, start = self.filled_in(example("backup", "export AWS"), variables).splitlines()
        export += f" AWS_ENDPOINT_URL={variables['AWS_ENDPOINT_URL']}"
        self.start_node(f"{export}\n{start}")
        self.a.await_output(f"{export}; syntropy restore s3://shop/db --dry-run --replace",
                            "0: 100")

    def test_the_unit(self):
        self.a.sh("systemctl start syntropy")
        variables = {**self.bucket(), "SYNTROPY_PASSWORD": "hidden"}
        self.a.write("/etc/syntropy/archive.env",
                     self.filled_in(example("internals/backups", "ARCHIVE_OPTIONS"), variables) +
                     f"\nAWS_ENDPOINT_URL={variables['AWS_ENDPOINT_URL']}")
        self.a.ask("CONFIG SET requirepass hidden")
        self.a.sh("""openssl rand -hex 32 >/etc/syntropy/backup.key
                     systemctl enable --now syntropy-archive""")
        self.a.await_output("redis-cli -p 7379 -a hidden INFO", "backup_age_seconds:")
        self.a.stop("syntropy-archive")


class Moving(Example):
    def setUp(self):
        _, self.old = self.boot(2)
        self.a.serve(f"syntropyd {OPEN}")
        self.old.serve(f"redis-server {OPEN} --repl-diskless-sync-delay 0", 6379)

    def test_follow(self):
        self.old.fill(6379)
        ((compare, _),) = transcript("internals/tool", "--max-elements 0")
        self.check(compare, "DIFFERENT: 100 keys", code=1)
        follow, switch = lines("moving", "# when you are ready")
        self.a.start(follow)
        self.a.await_output("redis-cli -p 7379 DBSIZE", "100")
        self.old.ask("SET later 1", 6379)
        self.check(switch, "SWITCHED")
        self.check(example("moving", "syntropy compare"), "\nequal")

    def test_replicaof(self):
        self.old.fill(6379)
        self.check(example("internals/migration", "masterauth").replace("<password>", "''"))
        self.a.await_output("redis-cli -p 7379 INFO replication", "master_link_status:up")
        self.assertEqual(self.check(example("internals/migration", "NO ONE")).split()[-1], "OK")
        self.check(example("internals/migration", "syntropy compare"), "\nequal")

    def test_back_to_redis(self):
        self.a.fill()
        self.check(example("moving", "--to-redis"), "SWITCHED")
        self.assertEqual(self.old.ask("DBSIZE", 6379), "100")

    def test_a_redis_as_a_replica(self):
        self.a.fill()
        self.check(example("internals/migration", "redis-host"), "OK")
        self.old.await_output("redis-cli DBSIZE", "100")

    def test_import(self):
        self.old.fill(6379)
        self.a.sh("redis-cli -h old --rdb dump.rdb")
        self.check(transcript("internals/tool", "syntropy import")[0][0], "100 keys")
        self.check(example("moving", "syntropy import"), "100 keys")
        self.assertEqual(self.a.ask("DBSIZE"), "100")


class Sets(Example):
    def with_secret(self, count):
        machines = self.boot(count)
        secret = self.a.sh("openssl rand -hex 32")
        for machine in machines:
            machine.write("secret", secret)
        return machines

    def start_set(self, options=""):
        """Returns the unit of each machine."""
        start = example("members", "syntropyd").replace("FILE", "secret")
        units = {machine: machine.serve(f"{start} --protected-mode no {options}", folder="/root")
                 for machine in self.with_secret(3)}
        self.await_health()
        return units

    def await_health(self):
        self.a.await_output(lines("monitoring", "syntropy status")[1] + " && echo passed", "passed")

    def test_a_first_set_from_the_archive(self):
        machines = self.boot(3)
        with self.a.place.inside():
            bucket = buckets.MemoryBucket(self, address=self.a.place.address)
        variables = {**buckets.CREDENTIALS, "AWS_ENDPOINT_URL": f"http://a.example:{bucket.port}"}
        export = "export " + " ".join(f"{name}='{value}'" for name, value in variables.items())
        shutil.copy(packages()[".tar.gz"], debian_system() / "opt")
        for machine in machines:
            machine.sh(f"systemctl start ssh; cd /opt; {lines('install', 'tar -xf')[0]}")
        certificates, start, client = lines("README", "--replica-set")
        self.assertIn(certificates, example("replica-set", "scp"))
        self.assertTrue(example("replica-set", "member.conf").startswith(start))
        self.check(example("replica-set", "scp"))
        for machine, folder in zip(machines, ("certificates/a", "b", "c")):
            start = example("replica-set", "member.conf").replace("cd b", f"cd {folder}")
            machine.serve(f"{export} PATH=/usr/local/bin\n{start}", 7443, "/root")
        here = "cd certificates/a.example\n"
        self.a.await_output(here + example("replica-set", "cluster status") + " && echo passed",
                            "passed")
        self.assertEqual(client, example("replica-set", "redis-cli"))
        self.check(here + client, "OK")
        self.a.await_output(f"{export}; syntropy backup list s3://shop/db", "full")

    def test_from_a_standalone_node(self):
        _, *others = self.with_secret(3)
        self.a.sh("""cp secret /etc/syntropy; echo 'bind *' >>/etc/syntropy/syntropy.conf
                     systemctl start syntropy""")
        self.a.fill()
        commands = example("members", "CONFIG SET").replace("FILE", "/etc/syntropy/secret")
        self.assertEqual(self.check(commands), "OK\nOK")
        for machine in others:
            machine.serve(example("members", "syntropyd").replace("FILE", "../secret"))
        self.a.await_output("redis-cli -p 7379 INFO replication", "shard_members:3")
        self.a.sh("systemctl restart syntropy")
        self.assertEqual(self.a.ask("DBSIZE"), "100")
        self.a.await_output("syntropy cluster status | grep -c replica", "2")

    def test_set_aside(self):
        # The lease of the primary that is cut off must outlast one command.
        machines = list(self.start_set("--cluster-write-acks 1 --cluster-node-timeout 15000"))
        self.a.await_output("redis-cli -p 7379 SET a before", "OK")
        self.a.await_output("redis-cli -p 7379 WAIT 2 100", "2")
        old, new, third = sorted(machines, key=lambda one: "master" not in one.ask("ROLE"))
        self.network.part([old.place], [new.place, third.place])
        self.assertEqual(old.ask("SET a early"), "OK")
        wait_for(lambda: any("master" in one.ask("ROLE") for one in (new, third)), "a failover")
        self.network.heal()
        listing, show, drop = lines("recovering", "set-aside")
        self.a.await_output(listing, "first key")
        name = self.check(listing).splitlines()[1].split()[0]
        self.check(show.replace("ID", name), "early")
        self.assertEqual(self.a.ask("GET a"), "before")
        self.check(drop.replace("ID", name))
        self.assertNotIn(name, self.check(listing))

    def test_no_majority(self):
        units = self.start_set()
        self.a.fill()
        self.a.await_output("redis-cli -p 7379 WAIT 2 100", "2")
        for machine in list(units)[1:]:
            machine.kill(units[machine])
        self.a.await_output("redis-cli -p 7379 CLUSTER NODES | grep -c ,fail", "2")
        self.confirm(example("recovering", "cluster recover"), "primary")
        self.a.await_output("redis-cli -p 7379 DBSIZE", "100")

    def test_a_new_secret(self):
        units = self.start_set()
        self.assertEqual(self.check(example("security", "ROTATE")).split(), ["OK"] * 6)
        self.a.sh("cp new.secret secret")
        self.a.stop(units[self.a])
        self.a.serve(example("members", "syntropyd").replace("FILE", "secret"), folder="/root")
        self.await_health()

    def test_a_cluster_by_seeds(self):
        for machine in self.with_secret(9):
            machine.serve(example("cluster", "--cluster-shards").replace("FILE", "secret"),
                          folder="/root")
        self.a.await_output("redis-cli -p 7379 CLUSTER NODES | grep -c slave", "6")
        self.a.await_output("redis-cli -p 7379 CLUSTER INFO", "cluster_slots_ok:16384")

    def test_certificates_of_clients(self):
        (a,) = self.boot()
        a.sh(example("security", "syntropy certificates"))
        a.write("certificates/a.example/tls.conf", example("security", "tls-port"))
        a.serve("syntropyd tls.conf", 7443, "certificates/a.example")
        self.check("cd certificates/a.example; " + example("security", "syntropy status"),
                   "healthy")


class Sites(Example):
    def test_from_linking_to_rejoining(self):
        a, b, c = self.boot(3)
        a.sh("syntropy certificates a.example,b.example,c.example")
        for machine, name in zip((a, b, c), "abc"):
            for file in ("ca.crt", "node.crt", "node.key"):
                machine.write(file, a.sh(f"cat certificates/{name}.example/{file}"))
            machine.write("site.conf", "\n".join([
                example("sites", "site-tls-cert-file").replace("a.example", f"{name}.example"),
                example("sites", "site-channels socket"), "protected-mode no"]))
            machine.serve("syntropyd site.conf", folder="/root")
        a.fill()
        self.check(example("sites", "site create"), "eu")
        b.await_output("redis-cli -p 7379 DBSIZE", "100")
        b.start("redis-cli -p 7379 SUBSCRIBE chat.1 >heard")
        b.await_output("redis-cli -h a.example -p 7379 PUBLISH chat.1 hello; cat heard", "hello")
        self.check(
            example("sites", "--edge") + "; syntropy site join shop7.invitation -h c.example")
        a.ask("SET {offers}1 cheap")
        self.check(example("internals/sites", "site prefixes"))
        c.await_output("redis-cli -p 7379 GET {offers}1", "cheap")
        make, rotate, finish = lines("internals/sites", "site rotate")
        for step in (make, rotate, rotate.replace("eu1", "b.example")):
            self.check(step)
        for step in (finish, finish.replace("eu1", "b.example")):
            a.await_output(f"{step} && echo passed", "passed")
        self.check("syntropy site retire us --yes")
        b.await_output("syntropy site status", "retired")
        b.ask("SET alone 1")
        self.check("syntropy site invite us > us.invitation")
        preview, rejoin = lines("sites", "site rejoin")
        self.check(preview, "alone")
        self.confirm(rejoin, "")
        a.await_output("redis-cli -p 7379 EXISTS alone", "1")


class Embedding(unittest.TestCase):
    def test_cpp_c_and_python(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        run("cmake", "--install", BUILD, "--prefix", folder)
        shutil.copy(TOP / "docs/examples/counter/counter.c", folder)
        for name, words in (("CMakeLists.txt", "find_package"), ("main.cc", "int main"),
                            ("app.py", "import")):
            (folder / name).write_text(example("embedding", words).replace("/var/lib/app", "app"))
        environment = {**os.environ, "PKG_CONFIG_PATH": str(next(folder.rglob("pkgconfig"))),
                       "PYTHONPATH": "packages"}
        printed = run("bash", "-ec", f"""{example("embedding", "cc counter.c")}
            {sys.executable} -m pip install -q --no-index --target packages {BUILD}/wheel/*.whl
            {sys.executable} app.py
            cmake -B build -DCMAKE_PREFIX_PATH=$PWD; cmake --build build; build/embedded""",
                      cwd=folder, env=environment)
        self.assertTrue(printed.endswith("stored"), printed)
        self.assertIn("sound", run(folder / "bin/syntropy", "verify", folder / "app"))


class Clusters(Example):
    def test_machines(self):
        machines = self.boot(4)
        for machine in machines:
            machine.sh(f"echo {netns.SUBNET}.4 d.example >>/etc/hosts; (umask 077; "
                       f"echo {'5' * 64} >FILE)")
            machine.serve(example("cluster", "--machine yes"))
        status, plan, without, remove = lines("cluster", "--without")
        self.a.await_output("syntropy cluster plan | grep -c 'primaries: 1, copies: 3'", "4")
        self.a.fill()
        self.a.await_output(status, "the cluster is ok")
        self.check(plan, "all shards are in their places")
        self.check(without, "Forget the machine")
        self.confirm(remove, "may be switched off")
        self.assertEqual(self.a.ask("DBSIZE"), "100")

    def test_created_by_hand_and_resized(self):
        for number, machine in enumerate(self.boot(7), 1):
            machine.sh(f"ip address add 10.0.0.{number}/24 dev eth0")
            machine.serve(
                example("cluster", "--cluster-enabled").replace("10.0.0.1", f"10.0.0.{number}"))
        self.confirm(lines("cluster", "cluster create")[0], "done")
        self.a.fill()
        status, *changes = lines("cluster", "cluster rebalance")
        self.check(status)
        for change in changes:
            self.confirm(change, "done")
        self.check("seq -f 'GET user:%g' 100 | redis-cli -c -p 7379 | grep -c value", "100")

    def test_a_rolling_upgrade(self):
        units = self.cluster_on_one_machine()
        self.a.write("syntropy.conf", "port 7400")
        self.check(example("upgrades", "--check-config"))
        for port in (7382, 7379):
            self.a.stop(units[port])
            self.start_cluster_node(port)
            self.a.await_output("syntropy cluster status && echo passed", "passed")
            if port == 7382:
                self.check(example("cluster", "cluster failover"), "done")
        self.check("syntropy compare 127.0.0.1:7379 127.0.0.1:7382", "\nequal")

    def test_replacing_a_node(self):
        units = self.cluster_on_one_machine()
        lost = self.a.ask("CLUSTER MYID", 7382)
        self.a.kill(units[7382])
        self.a.await_output("redis-cli -p 7379 CLUSTER NODES", "fail ")
        self.check(example("cluster", "CLUSTER FORGET").replace("<id>", lost), lost)
        self.a.await_output("syntropy cluster status && echo healthy", "healthy")

    def test_a_lost_shard(self):
        units = self.cluster_on_one_machine()
        self.check("syntropy backup create backups")
        for port in (7382, 7379):
            self.a.kill(units[port])
        self.a.await_output("redis-cli -p 7380 CLUSTER NODES | grep -c 'fail '", "2")
        restore = example("recovering", "syntropy restore")
        self.check(example("recovering", "--in-place-of"), "--slots 0-5460")
        self.check(restore)
        self.check(example("recovering", "--replica-of"))
        self.check("seq -f 'GET user:%g' 100 | redis-cli -c -p 7380 | grep -c value", "100")


def examples_left():
    for page, words in NEED_THE_SOURCE:
        example(page, words)
    return [f"{page}: {block.splitlines()[0]}" for page, block in untaken()
            if page not in NO_EXAMPLES]


if __name__ == "__main__":
    if why := obstacle() or netns.missing():
        sys.exit(f"cannot boot Debian systems here: {why}")
    if not unittest.main(exit=False).result.wasSuccessful():
        sys.exit(1)
    if set(sys.argv[1:]) <= {"-v"} and (left := examples_left()):
        sys.exit("No case runs these examples:\n" + "\n".join(left))
