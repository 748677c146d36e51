"""Runs the examples of the README and the manual: manual_test.py [cases] <folder of this build>.

Each case boots Debian systems with the packages, and reads its commands from the pages. A run of
all cases fails if an example is left that no case has taken, and that the lists below don't
excuse. tools/test --manual starts it.
"""

import re
import shlex
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

from debian_root import booted, bootstrap, obstacle, run, wait_for
from harness import buckets, netns
from machine import Machine
from manual_pages import TOP, example, lines, transcript, untaken

BUILD = Path(sys.argv.pop())
HOSTS = f"""127.0.0.1 localhost
{netns.SUBNET}.1 a.example a shop-0.shop-members new node-host db1 one
{netns.SUBNET}.2 b.example b shop-1.shop-members old old-host redis-host db2 other
{netns.SUBNET}.3 c.example c shop-2.shop-members
"""
OPEN = "--bind '*' --protected-mode no"
# Pages whose blocks are formats, pictures, figures, or steps for those who change the code.
NOT_FOR_USERS = {"adding-a-command", "adding-a-type", "architecture", "backup-format", "bus",
                 "membership", "merkle", "performance", "replication", "resp", "row-format"}
# The other tests of this folder build these, and the containers need an engine.
NOT_HERE = {"containers", "embedding"}
NEED_THE_SOURCE = (("README", "tools/test"), ("README", "cmake --preset"),
                   ("install", "cmake --install"), ("cluster", "tools/run"))


def package(line, root):
    """Runs a tools/package of the manual on this build, for the system in `root`."""
    program, *options = line.split()
    run(TOP / program, *options, "--from", BUILD, "--output", root / "root/build/packages")


def setUpModule():
    root = Path(unittest.enterModuleContext(tempfile.TemporaryDirectory()), "system")
    build, install, check = lines("install", "syntropy status")
    package(build, root.with_name("first"))
    wanted = {"systemd", "apt", "curl", "iproute2", "openssl", "prometheus", "redis-server"}
    for deb in root.with_name("first").glob("root/build/packages/syntropy-*.deb"):
        wanted |= {item.split()[0] for item in run("dpkg-deb", "-f", deb, "Depends").split(",")}
    bootstrap(root, sorted(wanted))
    shutil.copytree(root.with_name("first"), root, dirs_exist_ok=True)
    package(lines("install", "--revision")[0], root.with_name("second"))
    shutil.copytree(root.with_name("second") / "root/build", root / "opt/build")
    (root / "etc/hosts").write_text(HOSTS)
    with booted(root) as shell:
        assert "healthy" in shell(f"cd /root; {install}; {check}")
        shell("systemctl stop syntropy; find /var/lib/syntropy -mindepth 1 -delete")
    Example.root = root


class Example(unittest.TestCase):
    def boot(self, count=1):
        """Machines with the packages, on which nothing runs yet. The first is `self.a`."""
        self.network = self.enterContext(netns.Network())
        machines = []
        for number in range(count):
            place = self.network.add(str(number))
            network = f"--network-namespace-path={netns.NETNS_FOLDER}/{place.namespace}"
            shell = self.enterContext(booted(self.root, f"-{number}",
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
        return self.a.serve(
            f"syntropyd --port {port} --cluster-enabled yes --cluster-node-timeout 2000", port)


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
        self.check(f"cd /opt; {lines('install', '--revision')[1]}", "Setting up syntropy-server")
        self.assertEqual(a.ask("DBSIZE"), "100")
        self.assertIn("/srv/syntropy", a.ask("CONFIG GET dir"))

    def test_ways_to_configure(self):
        (a,) = self.boot()
        a.write("/etc/syntropy.conf", example("eviction", "maxmemory"))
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
        for request, (reply,) in transcript("scripts", "EVAL", "> "):
            self.check(f"echo {shlex.quote(request)} | redis-cli -p 7379 --no-raw", reply)
        self.check(f"echo {shlex.quote(example('security', 'ACL DRYRUN'))} | redis-cli -p 7379",
                   "no permissions to access the 'prices:1' key")
        configure, subscribe = lines("waiting", "PSUBSCRIBE")
        self.check(configure, "OK")
        a.start(f"{subscribe} >events")
        a.await_output("redis-cli -p 7379 SET k v; cat events", "__keyevent@0__:set")

    def test_monitoring(self):
        (a,) = self.boot()
        start, metrics, health = lines("monitoring", "/healthz")
        a.serve(start, 8379)
        self.check(metrics, "redis_connected_clients")
        self.check(health + " --fail")
        self.check(f"echo '{example('monitoring', 'ACL SETUSER')}' | redis-cli -p 7379", "OK")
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
        self.check(transcript("cli", "$ syntropy status")[0][0], "127.0.0.1:7379: healthy")
        self.check(example("cli", "syntropy snapshot") + "; syntropy verify /backup/today", "sound")
        a.stop("syntropy")
        self.check(transcript("cli", "verify /var/lib")[0][0], "sound: no problems")
        a.sh("rm $(ls /var/lib/syntropy/*.sst | tail -1)")
        self.confirm("umask 077; " + transcript("cli", "syntropy salvage")[0][0],
                     "the node can be started")
        a.sh("systemctl start syntropy")
        self.assertEqual(a.ask("PING"), "PONG")

    def test_compare_and_mend(self):
        a, b = self.boot(2)
        for machine in (a, b):
            machine.serve(f"syntropyd {OPEN}")
        a.ask("HSET user:7 f17 17")
        self.check("syntropy repair one:7379 other:7379")
        self.check(transcript("cli", "--mend-from")[0][0], "sound")
        self.check(example("durability", "--mend-from").replace("HOST:PORT", "db1:7379")
                   .replace("OTHER:PORT", "db2:7379"), "sound")
        a.ask("HSET user:7 f17 new")
        b.ask("HSET user:7 city Oslo")
        b.ask("SET cart:3 apple")
        ((compare, shown),) = transcript("cli", "compare one:7379")
        output = self.check(compare, shown[-1], code=1)
        for line in shown[6:]:
            self.assertIn(line.partition(", written")[0], output)


class Backups(Example):
    def setUp(self):
        self.boot()
        self.a.sh("systemctl start syntropy")
        self.a.fill()

    def await_archive(self, folder):
        self.a.await_output("redis-cli -p 7379 INFO", "backup_age_seconds:")
        self.a.await_output(f"syntropy backup list {folder}", "full")

    def test_create_restore_and_compare(self):
        self.a.serve("syntropyd --port 7380", 7380)
        self.check(example("backup", "syntropy restore backups -p 7380"))
        self.check(example("backup", "syntropy backup verify"))
        self.check(example("backup", "compare backup:"), "\nequal")
        self.check(example("backup", "compare redis://"), "\nequal")
        self.check(example("backup", "--encryption-key-file backup.key"))
        self.check("syntropy backup verify secret-backups", "key", code=2)

    def test_undoing_a_flush(self):
        archiver = self.a.start(example("backup", "archive backups"))
        self.await_archive("backups")
        self.a.ask("FLUSHALL")
        (listing, _), (restore, _) = transcript("backup", "--before 1.1")
        self.a.await_output(listing, "flush of 16 databases")
        self.check(restore)
        self.assertEqual(self.a.ask("DBSIZE"), "100")
        self.a.stop(archiver)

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
        export, archive = self.filled_in(example("backup", "export AWS"), variables).splitlines()
        export += f" AWS_ENDPOINT_URL={variables['AWS_ENDPOINT_URL']}"
        self.a.start(f"{export}\n{archive}")
        self.a.await_output(f"{export}; syntropy backup list s3://shop/db", "full")

    def test_the_unit(self):
        variables = {**self.bucket(), "SYNTROPY_PASSWORD": "hidden"}
        self.a.write("/etc/syntropy/archive.env",
                     self.filled_in(example("backup", "ARCHIVE_OPTIONS"), variables) +
                     f"\nAWS_ENDPOINT_URL={variables['AWS_ENDPOINT_URL']}")
        self.a.ask("CONFIG SET requirepass hidden")
        self.a.sh("""openssl rand -hex 32 >/etc/syntropy/backup.key
                     systemctl enable --now syntropy-archive""")
        self.a.await_output("redis-cli -p 7379 -a hidden INFO", "backup_age_seconds:")


class Moving(Example):
    def setUp(self):
        _, self.old = self.boot(2)
        self.a.serve(f"syntropyd {OPEN}")
        self.old.serve(f"redis-server {OPEN} --repl-diskless-sync-delay 0", 6379)

    def test_follow(self):
        self.old.fill(6379)
        ((compare, _),) = transcript("cli", "--max-elements 0")
        self.check(compare, "DIFFERENT: 100 keys", code=1)
        follow, switch = lines("moving", "--switch")
        self.a.start(follow)
        self.a.await_output("redis-cli -p 7379 DBSIZE", "100")
        self.old.ask("SET later 1", 6379)
        self.check(switch, "SWITCHED")
        self.check(compare, "\nequal")

    def test_replicaof(self):
        self.old.fill(6379)
        self.check(example("moving", "masterauth").replace("<password>", "''"))
        self.a.await_output("redis-cli -p 7379 INFO replication", "master_link_status:up")
        self.assertEqual(self.check(example("moving", "REPLICAOF NO ONE")).split()[-1], "OK")
        self.check(example("moving", "syntropy compare"), "\nequal")

    def test_back_to_redis(self):
        self.a.fill()
        self.check(example("moving", "redis-host"), "OK")
        self.old.await_output("redis-cli DBSIZE", "100")

    def test_import(self):
        self.old.fill(6379)
        self.a.sh("redis-cli -h old --rdb dump.rdb")
        for command, _ in transcript("cli", "syntropy import"):
            self.check(command, "100 keys")
        self.assertEqual(self.a.ask("DBSIZE"), "100")


class Sets(Example):
    def with_secret(self, count):
        machines = self.boot(count)
        self.a.sh(lines("README", "--replica-set")[0])
        for machine in machines:
            machine.write("secret", self.a.sh("cat secret"))
        return machines

    def test_the_readme(self):
        _, start, client = lines("README", "--replica-set")
        for machine in self.with_secret(3):
            machine.serve(start, folder="/root")
        self.a.await_output(client, "OK")

    def test_from_a_standalone_node(self):
        _, *others = self.with_secret(3)
        self.a.sh("""cp secret /etc/syntropy; echo 'bind *' >>/etc/syntropy/syntropy.conf
                     systemctl start syntropy""")
        self.a.fill()
        commands = example("replica-set", "CONFIG SET").replace("FILE", "/etc/syntropy/secret")
        self.assertEqual(self.check(commands), "OK\nOK")
        for machine in others:
            machine.serve(example("replica-set", "syntropyd").replace("FILE", "../secret"))
        self.a.await_output("redis-cli -p 7379 INFO replication", "shard_consistency:strict")
        self.a.sh("systemctl restart syntropy")
        self.assertEqual(self.a.ask("DBSIZE"), "100")
        self.a.await_output("syntropy cluster status | grep -c replica", "2")

    def test_set_aside_and_the_switch_to_strict(self):
        machines = self.with_secret(3)
        start = example("replica-set", "syntropyd").replace("FILE", "secret")
        for machine in machines:
            machine.serve(f"{start} --cluster-consistency merge --protected-mode no",
                          folder="/root")
        self.a.await_output("redis-cli -p 7379 MSET a 100 b 0", "OK")
        self.a.await_output("redis-cli -p 7379 WAIT 2 100", "2")
        self.a.await_output("syntropy cluster status && echo healthy", "healthy")
        old, new, third = sorted(machines, key=lambda one: "master" not in one.ask("ROLE"))
        self.network.part([old.place], [new.place, third.place])
        transfer = "printf 'MULTI\\nDECRBY a 100\\nINCRBY %s 100\\nEXEC\\n' {} | redis-cli -p 7379"
        old.sh(transfer.format("b"))
        wait_for(lambda: any("master" in one.ask("ROLE") for one in (new, third)), "a failover")
        new.sh(transfer.format("c"))
        self.network.heal()
        listing, show, replay, drop = lines("consistency", "set-aside")
        self.a.await_output(listing, "first key")
        name = re.search(r"^[0-9a-f]{16}", self.check(listing, code=1), re.M)[0]
        self.check(show.replace("ID", name), "DECRBY")
        self.a.ask("SET a 100")
        self.check(replay.replace("ID", name), "reply now")
        self.assertEqual(self.a.ask("MGET a b c").split(), ["0", "100", "100"])
        self.check(drop.replace("ID", name))
        for machine in machines:
            self.assertEqual(machine.ask(example("consistency", "CONFIG SET")), "OK")
        self.a.await_output("redis-cli -p 7379 INFO replication", "shard_consistency:strict")

    def start_as_containers(self, file):
        """No engine runs: the image's entry point gets the options that the file lists."""
        text = (TOP / "docs/examples" / file).read_text()
        words = re.findall(r'^ +- (--\S+|".*")$', text, re.M)
        line = " ".join(words).replace("$(PASSWORD)", "$PASSWORD")
        for machine in self.with_secret(3):
            machine.sh("mkdir /run/shop; cp secret /run/shop")
            machine.write("image.conf", "bind * -::*\ndir /var/lib/syntropy")
            machine.serve("CLUSTER_SECRET=$(cat secret) PASSWORD=change-me\n"
                          f"syntropyd image.conf {line}", folder="/root")
        self.a.await_output("redis-cli -u redis://default:change-me@b:6379 SET k v", "OK")

    def test_the_options_of_the_compose_file(self):
        self.start_as_containers("compose.yaml")

    def test_the_options_and_probes_of_the_stateful_set(self):
        self.start_as_containers("statefulset.yaml")
        for path in ("livez", "readyz"):
            self.a.await_output(f"curl -sf b:8380/{path} && echo passed", "passed")

    def test_a_cluster_by_seeds(self):
        for machine in self.with_secret(9):
            machine.serve(example("seeds", "--seeds").replace("FILE", "secret"), folder="/root")
        self.a.await_output("redis-cli -p 7379 CLUSTER NODES | grep -c slave", "6")
        self.a.await_output("redis-cli -p 7379 CLUSTER INFO", "cluster_state:ok")

    def test_a_secure_installation_and_a_new_secret(self):
        machines = self.boot(3)
        self.check(example("secure-installation", "umask"))
        for machine, name in zip(machines, "abc"):
            for file in ("ca.crt", "node.crt", "node.key", "cluster.secret", "users.acl"):
                machine.write(f"/etc/syntropy/{file}", self.a.sh(f"cat {file}"))
            machine.sh(example("secure-installation", "name=").replace("=a.", f"={name}."))
        status, client = lines("secure-installation", "cluster status")
        self.a.await_output(client, "OK")
        self.a.await_output(f"{status} && echo healthy", "healthy")
        self.check("curl -sf --cacert ca.crt -u admin:$(cat admin.password) https://localhost:8379")
        self.a.sh("cp backup.key backup.password /etc/syntropy")
        self.check(example("secure-installation", "archive.env"))
        self.a.await_output("syntropy backup list /var/lib/syntropy-backups "
                            "--encryption-key-file backup.key", "full")
        secret = self.a.sh("openssl rand -hex 32")
        for machine in machines:
            machine.write("/etc/syntropy/cluster.secret", secret)
        for machine in machines:
            machine.sh("systemctl restart syntropy")
        self.a.await_output(f"{status} && echo healthy", "healthy")
        self.check(client.replace("SET greeting hello", "GET greeting"), "hello")

    def test_certificates_of_clients(self):
        (a,) = self.boot()
        a.sh(example("secure-installation", "umask").replace("DNS:localhost", "IP:127.0.0.1"))
        a.sh("cp node.crt client.crt; cp node.key client.key")
        a.write("tls.conf", example("security", "tls-port"))
        a.serve("syntropyd tls.conf", 7443, "/root")
        self.check(example("security", "syntropy status"), "healthy")


class Clusters(Example):
    def test_created_by_hand_and_resized(self):
        for number, machine in enumerate(self.boot(7), 1):
            machine.sh(f"ip address add 10.0.0.{number}/24 dev eth0")
            machine.serve(example("cluster", "syntropyd").replace("10.0.0.1", f"10.0.0.{number}"))
        self.confirm(lines("cluster", "cluster create")[0], "done")
        self.a.fill()
        status, *changes = lines("cluster", "rebalance")
        self.check(status)
        for change in changes:
            self.confirm(change, "done")
        self.check("seq -f 'GET user:%g' 100 | redis-cli -c -p 7379 | grep -c value", "100")

    def test_a_rolling_upgrade(self):
        units = self.cluster_on_one_machine()
        self.a.write("syntropy.conf", "port 7400")
        self.check(example("operating", "--check-config"))
        for port in (7382, 7379):
            self.a.stop(units[port])
            self.start_cluster_node(port)
            status = example("operating", "syntropy cluster status")
            self.a.await_output(f"{status} && echo healthy", "healthy")
            if port == 7382:
                self.check(example("operating", "cluster failover"), "done")
        self.check(example("operating", "syntropy compare"), "\nequal")

    def test_replacing_a_node(self):
        units = self.cluster_on_one_machine()
        lost = self.a.ask("CLUSTER MYID", 7382)
        self.a.kill(units[7382])
        self.a.await_output("redis-cli -p 7379 CLUSTER NODES", "fail ")
        self.check(example("operating", "CLUSTER FORGET").replace("<id>", lost), lost)
        self.a.await_output("syntropy cluster status && echo healthy", "healthy")

    def test_a_lost_shard(self):
        units = self.cluster_on_one_machine()
        self.check("syntropy backup create backups")
        for port in (7382, 7379):
            self.a.kill(units[port])
        self.a.await_output("redis-cli -p 7380 CLUSTER NODES | grep -c 'fail '", "2")
        restore = example("lost-shard", "syntropy restore")
        self.check(example("lost-shard", "--in-place-of"), "--slots 0-5460")
        self.check(restore)
        self.check(example("lost-shard", "--replica-of"))
        self.check("seq -f 'GET user:%g' 100 | redis-cli -c -p 7380 | grep -c value", "100")


def examples_left():
    for page, words in NEED_THE_SOURCE:
        example(page, words)
    return [f"{page}: {block.splitlines()[0]}" for page, block in untaken()
            if page not in NOT_FOR_USERS | NOT_HERE]


if __name__ == "__main__":
    if why := obstacle() or netns.missing():
        sys.exit(f"cannot boot Debian systems here: {why}")
    if not unittest.main(exit=False).result.wasSuccessful():
        sys.exit(1)
    if set(sys.argv[1:]) <= {"-v"} and (left := examples_left()):
        sys.exit("No case runs these examples:\n" + "\n".join(left))
