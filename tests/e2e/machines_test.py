#!/usr/bin/env python3
"""Clusters of machines, which place their own shards."""

import json
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import time
import urllib.request

import redis

from harness import netns
from harness.case import E2ETest, main, wait_until
from harness.certificates import Certificate
from harness.cli import CLI, cli, fill
from harness.machines import PORT, Machines, Writer, fields
from harness.quick import heavy
from harness.server import free_port, power_can_fail
from harness.waiting import plain

LIBRARY = "#!lua name=shop\nredis.register_function('price', function(keys) return 7 end)"


def web_page(machine, port, path):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(f"http://{machine.host}:{port}{path}", timeout=20) as response:
            return response.read().decode()
    except urllib.error.HTTPError as refusal:
        return refusal.read().decode()


class MachinesCase(E2ETest):
    def start_writers(self, machines):
        writers = [Writer(machines, "smart", True), Writer(machines, "plain", False)]
        for writer in writers:
            writer.start()
            self.addCleanup(writer.stop)
            writer.await_progress()
        return writers

    def check(self, machines, writers, what):
        began = time.monotonic()
        machines.settle()
        took_s = time.monotonic() - began
        for writer in writers:
            writer.await_progress()
            writer.check(self, machines.running()[-1])
        print(f"{what}: even after {took_s:.0f} s;", "; ".join(
            f"{writer.prefix} has {len(writer.acknowledged)} writes, {len(writer.errors)} errors, "
            f"waited {writer.longest_wait_s:.1f} s at most" for writer in writers), flush=True)
        errors = [error for writer in writers for error in writer.errors]
        for writer in writers:
            writer.errors, writer.longest_wait_s = [], 0
        return errors

    def await_status(self, machine, text):
        wait_until(lambda: text in machine.cli("cluster", "status")[1], 60, f"the status: {text}")

    def folder(self):
        folder = tempfile.mkdtemp(prefix="syntropy-e2e-")
        self.addCleanup(shutil.rmtree, folder, ignore_errors=True)
        return folder


class Refusals(MachinesCase):
    def assert_refused(self, machine, reason):
        machine.server.launch()
        self.assertEqual(machine.server.wait_exit(), 1)
        self.assertIn(reason, machine.server.log_tail())

    def test_options_that_do_not_fit(self):
        machines = Machines(self.new_server, count=0)
        for options, reason in ((("--replica-set", "shop"), "takes the place of 'replica-set'"),
                                (("--cluster-shards", 3), "leave out 'cluster-shards'"),
                                (("--maxmemory", "100mb"), "need 128 MiB"),
                                (("--machine-ports", 3), "must be at least 4")):
            machine = machines.add(*options)
            self.assert_refused(machine, reason)
            self.assertEqual(os.listdir(machine.server.directory), [])

    def test_a_port_in_use(self):
        machine = Machines(self.new_server).all[0]
        with socket.create_server((machine.host, PORT + 5)):
            self.assert_refused(machine, f"port {PORT + 5} ('port'): Address already in use")
        self.assertEqual(os.listdir(machine.server.directory), [])

    def test_a_standalone_store_stays_as_it_is(self):
        alone = self.start_server()
        self.connect(alone).text("SET", "key", "value")
        alone.stop()
        machine = Machines(self.new_server, count=0).add(directory=alone.directory)
        self.assert_refused(machine, "make that a replica set first")
        self.assertEqual(self.connect(alone.start()).text("GET", "key"), "value")


class ThreeMachines(MachinesCase):
    def test_all_works_through_one_address(self):
        machines = Machines(self.new_server, "--probe-port", PORT + 100, count=0)
        first = machines.add("--dashboard-port", PORT + 2, "--dashboard-bind",
                             machines.places[0][0])
        machines.add()
        machines.add()
        machines.start()
        with first.connect() as client:
            fill(client, 300)
            self.assertEqual(client.integer("DBSIZE"), 300)
            self.assert_error(client, ["CLUSTER", "ADDSLOTS", 1], "ERR")
        self.await_status(first, "the cluster is ok")
        self.check_tool(first)
        self.check_repair(first)
        self.check_monitoring(first)
        self.check_settings(first)

        os.kill(first.node_pids()[0], signal.SIGKILL)
        first.server.await_log("has ended by signal 9; it is started again")
        machines.settle()
        last = machines.all[-1]
        last.kill()
        self.await_status(first, f"The machine {last.address} is silent")
        last.server.args = last.server.args[2:] + ["--cluster-enabled", "yes"]
        last.server.launch()
        self.assertEqual(last.server.wait_exit(), 1)
        self.assertIn("start it with 'machine yes'", last.server.log_tail())

    def check_tool(self, first):
        self.assertIn("primaries: 1, copies: 3", first.cli("status")[1])
        self.assertEqual(len(json.loads(first.cli("status", "--json")[1])["machines"]["list"]), 3)
        self.assertIn("all shards are in their places", first.cli("cluster", "plan")[1])
        for words, reason in ((("remove", first.address, "--yes"), "fewer than three machines"),
                              (("plan", "--without", "nowhere"), "there is no machine 'nowhere'"),
                              (("rebalance", "--yes"), "would undo this")):
            code, _, error = first.cli("cluster", *words)
            self.assertEqual(code, 2)
            self.assertIn(reason, error)

    def check_repair(self, first):
        other = self.start_server()
        self.connect(other).text("SET", "extra", "value")
        both = (first.address, f"127.0.0.1:{other.port}")
        runs = (["compare"], ["repair"], ["repair", "--direction", "both"], ["compare"])
        self.assertEqual([cli(*words, *both)[0] for words in runs], [1, 1, 0, 0])
        self.assertEqual(self.connect(other).integer("DBSIZE"), 301)
        self.assertEqual(first.text("GET", "extra"), "value")
        self.assertIn("front of a machine, which has no keys", first.cli("snapshot")[2])

    def check_monitoring(self, first):
        self.assertEqual(web_page(first, PORT + 100, "/readyz"), "ok\n")
        metrics = web_page(first, PORT + 100, "/metrics").splitlines()
        self.assertEqual([line for line in metrics if line.startswith(("redis_up ", "redis_up{"))],
                         ["redis_up 1"] + [f'redis_up{{machine_node="{number}"}} 1'
                                           for number in first.folders()])
        self.assertNotIn("2", first.folders())  # that port is the dashboard's
        kinds = [line for line in metrics if line.startswith("# TYPE")]
        self.assertEqual(len(kinds), len(set(kinds)))
        page = json.loads(web_page(first, PORT + 2, "/api/cluster"))
        self.assertEqual((len(page["machines"]["list"]), len(page["shards"])), (3, 3))

    def check_settings(self, first):
        first.text("CONFIG", "SET", "maxmemory", "400mb", "notify-keyspace-events", "Kg")
        first.text("ACL", "SETUSER", "ann", "on", ">secret", "+@all", "~*")
        with redis.Redis(first.host, PORT + 1) as node:
            wait_until(lambda: node.info("memory")["maxmemory"] == 100 << 20
                       and node.config_get("notify*")["notify-keyspace-events"] == "gK"
                       and "ann" in node.acl_users(), 20, "the node has the settings")


class LifeOfACluster(MachinesCase):
    @heavy
    def test_the_sound_shards_serve_while_two_of_five_machines_are_lost(self):
        machines = Machines(self.new_server, count=5).start()
        keys = [f"key:{number}" for number in range(100)]
        with machines.all[0].connect() as client:
            slots = [client.integer("CLUSTER", "KEYSLOT", key) for key in keys]
            ranges = plain(client.call("CLUSTER", "SLOTS"))
        hosts_of = {key: [node[0] for node in nodes] for key, slot in zip(keys, slots)
                    for first, last, *nodes in ranges if int(first) <= slot <= int(last)}
        lost = hosts_of[keys[0]][:2]
        sound = [key for key in keys if not set(lost) <= set(hosts_of[key])]
        self.assertGreater(len(sound), 20)
        for machine in machines.all:
            if machine.host in lost:
                machine.kill()
        survivor = machines.running()[0]
        for host in lost:
            self.await_status(survivor, f"The machine {host}:{PORT} is silent")
        with survivor.connect() as client:
            for key in sound:
                wait_until(lambda key=key: client.call("SET", key, 1) == ("+", b"OK"), 60,
                           f"{key} is written")
            self.assertEqual(client.call("SET", keys[0], 1)[0], "-")

    @heavy
    def test_machines_come_and_go_under_load(self):
        if reason := netns.missing():
            self.skipTest(reason)
        network = netns.Network()
        self.addCleanup(network.close)

        def new_server(*options):
            return self.new_server(*options, environment=[power_can_fail()])

        with network.add("clients").inside():
            self.live(Machines(new_server, "--machine-lost-after", 10, network=network), network)

    def live(self, machines, network):
        first, second, third = machines.start().all
        with first.connect() as client:
            fill(client, 20_000)
        writers = self.start_writers(machines)
        self.assertEqual(self.check(machines, writers, "three have formed"), [])

        self.assertEqual(second.server.stop(), 0)
        second.start()
        self.check(machines, writers, "one has restarted")
        for name in ("a fourth", "a fifth"):
            machines.add().start()
            self.assertEqual(self.check(machines, writers, f"{name} has joined"), [])

        network.part([third.place], network.places)
        third.kill()
        self.check(machines, writers, "one is lost")

        code, output, error = second.cli("cluster", "remove", first.host, "--yes")
        self.assertEqual(code, 0, output + error)
        self.assertIn("may be switched off", output)
        self.assertEqual((first.folders(), first.node_pids()), ([], []))
        self.assertEqual(first.server.stop(), 0)
        self.check(machines, writers, "one is removed")

        running = machines.running()
        for machine in running:
            machine.begin_power_cut()
        for machine in running:
            machine.end_power_cut()
        for machine in running:
            machine.start()
        self.check(machines, writers, "all have lost power")
        for writer in writers:
            writer.stop()
        self.assertEqual(second.text("GET", "key:0019999")[:14], "value of 19999")

    @heavy
    def test_a_machine_that_returns_late_is_emptied_and_used_again(self):
        machines = Machines(self.new_server, "--machine-lost-after", 3, count=4).start()
        first, late = machines.all[0], machines.all[3]
        with first.connect() as client:
            fill(client, 2000)
        late.kill()
        machines.settle()
        with redis.Redis(first.host, PORT) as client:
            for name in client.keys("key:0000*"):
                client.delete(name)
            late.start()
            machines.settle()
            self.assertEqual((client.dbsize(), client.keys("key:0000*")), (1000, []))

        copy = machines.add()
        shutil.copytree(late.server.directory, copy.server.directory, dirs_exist_ok=True)
        copy.server.launch()
        self.assertEqual(copy.server.wait_exit(), 1)
        self.assertIn("runs with a copy of this folder", copy.server.log_tail())
        machines.settle()

    @heavy
    def test_placement_can_be_paused_and_machines_have_several_shards(self):
        machines = Machines(self.new_server, "--machine-shards", 2, count=0)
        for zone in "abc":
            machines.add("--availability-zone", zone).start()
        first = machines.settle(per_machine=2).all[0]
        first.text("CONFIG", "SET", "machine-placement", "no")
        fourth = machines.add("--availability-zone", "a").start()
        self.await_status(first, f"machine {fourth.address}")
        plan = first.cli("cluster", "plan")[1]
        self.assertIn(f"waits, because {first.address} has 'machine-placement no'", plan)
        self.assertIn("then: Move", plan)
        self.assertEqual(fourth.folders(), [])
        first.text("CONFIG", "SET", "machine-placement", "yes")
        for _, hosts, _ in machines.settle(per_machine=2).shards():
            self.assertEqual(len({first.host, fourth.host} & set(hosts)), 1)


class WithOtherFeatures(MachinesCase):
    @heavy
    def test_the_archive_restores_to_a_second_in_the_middle_of_a_join(self):
        machines = Machines(self.new_server, "--anti-entropy-row-rate", 3000,
                            "--anti-entropy-rate", "100kb").start()
        first = machines.all[0]
        with first.connect() as client:
            fill(client, 30_000)
        first.text("FUNCTION", "LOAD", LIBRARY)
        folder = self.folder()
        with open(f"{folder}/log", "w") as log:
            archiver = subprocess.Popen([CLI, "backup", "archive", f"{folder}/backups", "-h",
                                         first.host, "-p", str(PORT)], stdout=log, stderr=log)
        self.addCleanup(archiver.kill)
        wait_until(lambda: "full" in cli("backup", "list", f"{folder}/backups")[1], 60, "a backup")
        writers = self.start_writers(machines)
        machines.add().start()
        moments = []
        for step in ("Give the new", "Move", "Copy shard", "Drop the copy"):
            wait_until(lambda: machines.view().get("step", "").startswith(step), 120, step)
            moments.append(int(time.time()) + 1)
        self.check(machines, writers, "a fourth has joined")
        for writer in writers:
            writer.stop()
        archiver.terminate()
        self.assertEqual(archiver.wait(60), 0)
        listed = cli("backup", "list", f"{folder}/backups")[1]
        print(listed)
        self.assertNotIn("gap", listed.lower())
        for moment in moments:
            self.check_moment(f"{folder}/backups", moment, writers)
        with redis.Redis(first.host, PORT) as client:
            for number in range(100):
                self.assertEqual(client.execute_command("FCALL", "price", 1, number), 7)

    def check_moment(self, backups, moment, writers):
        target = self.start_server()
        code, output, error = cli("restore", backups, "--at", f"@{moment}", "-p", target.port)
        self.assertEqual(code, 0, output + error)
        with redis.Redis(port=target.port) as client:
            self.assertEqual(len(client.keys("key:*")), 30_000)
            for writer in writers:
                found = {int(key.split(b":")[1]) for key in client.keys(f"{writer.prefix}:*")}
                before = {number for number, at in writer.acknowledged if at < moment}
                # The next write may have been on its way.
                self.assertEqual(before - found, set())
                self.assertLessEqual(len(found - before), 1)
                for number in range(writer.BANKS):
                    self.assertEqual(sum(int(v or 0) for v in client.mget(writer.bank(number))), 0)
        target.stop()

    @heavy
    def test_a_set_becomes_machines(self):
        machines = Machines(self.new_server, count=0)
        for _ in range(3):
            machines.add(kind=("--replica-set", "shop")).start()
        first = machines.all[0]
        wait_until(lambda: any(fields(machine.text("INFO")).get("shard_members") == "3"
                               for machine in machines.all), 60, "the set has formed")
        with first.connect() as client:
            fill(client, 20_000)
            client.text("ACL", "SETUSER", "ann", "on", ">secret", "+@all", "~*")
            client.text("FUNCTION", "LOAD", LIBRARY)
            client.text("SELECT", 9)
            client.text("SET", "elsewhere", "9")
        writer = Writer(machines, "plain", False)
        writer.start()
        self.addCleanup(writer.stop)
        for machine in machines.all:
            writer.await_progress()
            self.assertEqual(machine.server.stop(), 0)
            machine.server.args[:2] = ["--machine", "yes", "--probe-port", str(PORT + 100)]
            machine.start()
            wait_until(lambda: web_page(machine, PORT + 100, "/readyz") == "ok\n", 60, "readiness")
        self.check(machines, [writer], "the set has become machines")
        fourth = machines.add().start()
        self.assertEqual(self.check(machines, [writer], "a fourth has joined"), [])
        with redis.Redis(fourth.host, PORT, db=9, username="ann", password="secret") as client:
            self.assertEqual(client.get("elsewhere"), b"9")
            client.select(0)
            self.assertEqual(len(client.keys("key:*")), 20_000)
            self.assertEqual(client.execute_command("FCALL", "price", 1, "any"), 7)
        self.await_status(fourth, "the cluster is ok")

    @heavy
    def test_a_new_shard_links_with_the_other_site(self):
        machines = Machines(self.new_server, count=0)
        # Without TLS, sites listen only on 127.0.0.1.
        *seeds, fourth = (machines.add("--site-port", 26_400 + 10 * number) for number in range(4))
        first, *_ = (machine.start() for machine in seeds)
        machines.settle()
        other = self.start_server("--site-port", free_port(), "--bind", "127.0.0.1")
        self.assertEqual(first.cli("site", "create", "eu")[0], 0)
        folder = self.folder()
        with open(f"{folder}/invitation", "w") as invitation:
            invitation.write(first.cli("site", "invite", "us")[1])
        code, _, error = cli("site", "join", f"{folder}/invitation", "-p", other.port)
        self.assertEqual(code, 0, error)
        writers = self.start_writers(machines)
        fourth.start()
        self.check(machines, writers, "a fourth has joined")
        fill(self.connect(other), 1000)
        for writer in writers:
            writer.stop()
        both = ("compare", first.address, f"127.0.0.1:{other.port}")
        wait_until(lambda: cli(*both)[0] == 0, 30, "the sites are equal")
        self.assertEqual(first.text("GET", "key:0000999")[:12], "value of 999")

    @heavy
    def test_a_redis_server_moves_in_over_tls_with_a_password(self):
        certificate = Certificate(self.folder())
        machines = Machines(self.new_server, "--requirepass", "secret", "--tls-port", PORT + 1,
                            "--tls-cert-file", certificate.cert, "--tls-key-file", certificate.key,
                            "--tls-ca-cert-file", certificate.cert, "--tls-auth-clients", "no")
        first = machines.all[0].start()
        for machine in machines.all[1:]:
            machine.start()
        wait_until(lambda: first.cli("cluster", "plan", "-a", "secret")[1].count("primaries: 1")
                   == 3, 120, "the layout is even")
        source = self.start_server(binary=shutil.which("redis-server"))
        fill(self.connect(source), 2000)
        follower = subprocess.Popen([CLI, "follow", f"redis://127.0.0.1:{source.port}",
                                     f"redis://:secret@{first.address}"], cwd=self.folder(),
                                    stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.addCleanup(follower.wait)
        self.addCleanup(follower.kill)
        with redis.Redis(first.host, PORT + 1, password="secret", ssl=True,
                         ssl_cert_reqs="none") as client:
            wait_until(lambda: client.dbsize() == 2000, 60, "the keys have arrived")
        with self.assertRaises(redis.AuthenticationError):
            redis.Redis(first.host, PORT + 2).get("key")


if __name__ == "__main__":
    main()
