#!/usr/bin/env python3
"""JSON documents on real nodes (docs/json.md)."""

import copy
import json
import random
import shutil
import subprocess
import tempfile

import redis

from harness.case import main, wait_until
from harness.cli import CompareCase, cli, node
from harness.cluster import Cluster
from harness.quick import heavy, quick_share
from harness.sites import await_links, await_writes
from harness.sites_case import SitesCase

NAMES = "abc"


def text(value):
    return json.dumps(value, separators=(",", ":"))


def plain_client(port):
    client = redis.Redis(port=port, decode_responses=True)
    return client.execute_command


def any_value(chance, depth=0):
    kind = chance.randrange(9 if depth < 2 else 5)
    if kind < 5:
        length = chance.randrange(chance.choice((300, 300, 10_000)))
        return (chance.randrange(99), chance.randrange(9) / 4, "s" * length, True, None)[kind]
    if kind < 7:
        return [any_value(chance, depth + 1) for _ in range(chance.randrange(4))]
    names = chance.sample(NAMES, chance.randrange(4))
    return {name: any_value(chance, depth + 1) for name in names}


def places(parent, key):
    """The places of a value's children."""
    value = parent[key]
    if isinstance(value, list):
        return [(value, index) for index in range(len(value))]
    return [(value, name) for name in value] if isinstance(value, dict) else []


def merged(value, patch):
    if not isinstance(patch, dict):
        return copy.deepcopy(patch)
    value = value if isinstance(value, dict) else {}
    for name, change in patch.items():
        if change is None:
            value.pop(name, None)
        else:
            value[name] = merged(value.get(name), change)
    return value


class Model:
    """A plain document. Each step changes it, and returns the command and its reply."""

    TYPED = {"NUMINCRBY": (int, float), "TOGGLE": (bool,), "STRAPPEND": (str,), "OBJKEYS": (dict,),
             "ARRAPPEND": (list,), "ARRINSERT": (list,), "ARRPOP": (list,), "ARRLEN": (list,)}

    def __init__(self, chance):
        self.chance = chance
        self.holder = [{}]
        self.exists = True

    def any_path(self):
        path, found = "$", [(self.holder, 0)]
        for _ in range(self.chance.randrange(1, 4)):
            step = self.chance.choice([*NAMES, *NAMES, 0, 0, 1, 2, "*"])
            path += f"[{step}]" if isinstance(step, int) else f".{step}"
            found = [place for parent in found for place in places(*parent)
                     if step in ("*", place[1])]
        return path, found

    def step(self):
        if not self.exists:
            self.exists = True
            return ("JSON.SET", "$", "{}", "NX"), "OK"
        path, found = self.any_path()
        value = any_value(self.chance, 1)
        name = self.chance.choice(("ADD", "ADD", "SET", "MERGE", "DEL", "CLEAR",
                                   *self.TYPED, *self.TYPED))
        if name == "ADD":
            member = self.chance.choice(NAMES)
            self.holder[0][member] = any_value(self.chance)
            return ("JSON.SET", f"$.{member}", text(self.holder[0][member])), "OK"
        if name in self.TYPED:
            return self.change_typed(name, path, found, value)
        if name == "DEL":
            for parent, key in reversed(found):
                del parent[key]
            self.exists = bool(self.holder[0]) or not found
            return ("JSON.DEL", path), len(found)
        if name == "CLEAR":
            full = [(parent, key) for parent, key in found
                    if parent[key] and type(parent[key]) in (int, float, list, dict)]
            for parent, key in full:
                parent[key] = 0 if type(parent[key]) is float else type(parent[key])()
            return ("JSON.CLEAR", path), len(full)
        if not found:
            return ("JSON.SET", path, text(value), "XX"), None
        for parent, key in found:
            parent[key] = merged(parent[key], value) if name == "MERGE" else copy.deepcopy(value)
        return (f"JSON.{name}", path, text(value)), "OK"

    def change_typed(self, name, path, found, value):
        number = self.chance.choice((3, -7, 0.5))
        arguments, change, result = {
            "NUMINCRBY": ([number], lambda old: old + number, lambda _, new: new),
            "TOGGLE": ([], lambda old: not old, lambda _, new: int(new)),
            "STRAPPEND": (['"x"'], lambda old: old + "x", lambda _, new: len(new)),
            "ARRAPPEND": ([text(value)], lambda old: old + [value], lambda _, new: len(new)),
            "ARRINSERT": ([0, text(value)], lambda old: [value] + old, lambda _, new: len(new)),
            "ARRPOP": ([], lambda old: old[:-1], lambda old, _: text(old[-1]) if old else None),
            "ARRLEN": ([], lambda old: old, lambda old, _: len(old)),
            "OBJKEYS": ([], lambda old: old, lambda old, _: list(old))}[name]
        results = []
        for parent, key in found:
            old = parent[key]
            fits = type(old) in self.TYPED[name]
            parent[key] = copy.deepcopy(change(old)) if fits else old
            results.append(result(old, parent[key]) if fits else None)
        return (f"JSON.{name}", path, *arguments), text(results) if name == "NUMINCRBY" else results


class AgainstAModel(CompareCase):
    def follow_model(self, port, seed, kill):
        model, ask = Model(random.Random(seed)), plain_client(port)
        ask("JSON.SET", "doc", "$", "{}")
        for step in range(1, quick_share(6000) + 1):
            (command, *arguments), reply = model.step()
            self.assertEqual(ask(command, "doc", *arguments), reply, (step, command, arguments))
            if step % 500 == 0:
                kill()
                ask = plain_client(port)
            self.assertEqual(ask("JSON.GET", "doc"),
                             text(model.holder[0]) if model.exists else None, (step, command))

    def test_a_node_that_is_killed(self):
        server = self.start_server("--appendfsync", "always")

        def kill():
            server.kill()
            server.start()
        self.follow_model(server.port, 1, kill)
        server.stop()
        self.assertEqual(cli("verify", server.directory)[0], 0)

    def test_through_a_member_of_a_set_whose_primary_is_killed(self):
        members = self.new_set().start()
        self.follow_model(members.replicas()[0].port, 2, members.kill_primary_and_return)
        both = [node(member.server) for member in members.replicas()]
        wait_until(lambda: cli("compare", *both)[0] == 0, 30, "the replicas are equal")


class AroundTheCommands(CompareCase):
    def folder(self):
        folder = tempfile.mkdtemp(prefix="syntropy-e2e-")
        self.addCleanup(shutil.rmtree, folder, ignore_errors=True)
        return folder

    def start_with_documents(self):
        server = self.start_server()
        ask = plain_client(server.port)
        for key, size in (("small", 10), ("large", 200_000)):
            ask("JSON.SET", key, "$", text({"pad": "x" * size, "n": 1, "log": [], "gone": 0}))
            ask("JSON.NUMINCRBY", key, "$.n", 2)
            ask("JSON.ARRAPPEND", key, "$.log", 1, 2)
            ask("JSON.DEL", key, "$.gone")
        ask("EXPIRE", "large", 1000)
        return server, ask

    def test_a_change_of_a_member_sends_only_that_member(self):
        members = self.new_set().start()
        primary = members.primary()
        ask = plain_client(primary.port)
        ask("JSON.SET", "doc", "$", text({"n": 0, "items": list(range(20_000))}))
        before = int(primary.fields("INFO", "replication")["master_repl_offset"])
        ask("JSON.NUMINCRBY", "doc", "$.n", 1)
        ask("JSON.ARRAPPEND", "doc", "$.items", 1)
        ask("JSON.SET", "doc", "$.name", '"x"')
        sent = int(primary.fields("INFO", "replication")["master_repl_offset"]) - before
        self.assertIn(sent, range(1, 3 * 500))

    def test_scripts_transactions_events_and_rights(self):
        server, ask = self.start_with_documents()
        client = redis.Redis(port=server.port, decode_responses=True)
        client.config_set("notify-keyspace-events", "Ed")
        events = client.pubsub(ignore_subscribe_messages=True)
        events.psubscribe("__keyevent@0__:*")
        events.get_message(timeout=5)
        script = "return redis.call('JSON.NUMINCRBY', KEYS[1], 'n', 1)"
        self.assertEqual(client.eval(script, 1, "small"), "4")
        both = client.pipeline().execute_command("JSON.FORGET", "small", "n")
        both.execute_command("JSON.MSET", "small", "$.m", 1, "absent", "$.m", 1)
        self.assertEqual(both.execute(raise_on_error=False)[0], 1)
        self.assertEqual(ask("JSON.OBJKEYS", "small"), ["pad", "log"])
        self.assertEqual([events.get_message(timeout=5)["channel"].split(":")[1] for _ in "12"],
                         ["json.numincrby", "json.del"])
        self.assertEqual((len(client.acl_cat()), client.acl_cat()[-1]), (22, "json"))
        self.assertIn("json.get", client.acl_cat("json"))
        self.assertEqual([module["name"] for module in client.info()["modules"]], ["ReJSON"])
        self.assertEqual([(module["name"], module["ver"]) for module in client.module_list()],
                         [("ReJSON", 80800)])
        self.assert_error(self.connect(server), ["FT.SEARCH", "index", "*"], "ERR unknown command")

    def test_only_a_change_breaks_a_watch(self):
        server, ask = self.start_with_documents()
        client = self.connect(server)
        for key in ("small", "large"):
            for (name, *arguments), breaks in (
                    (("DEL", "$.none"), False), (("SET", "n", 5, "NX"), False),
                    (("NUMINCRBY", "n", 1), True), (("ARRAPPEND", "log", 1), True),
                    (("SET", "new", 1), True), (("DEL", "new"), True), (("SET", "$", 1), True)):
                client.pipeline([("WATCH", key), ("MULTI",)])
                ask(f"JSON.{name}", key, *arguments)
                self.assertEqual(client.call("EXEC")[1] is None, breaks, (key, name))

    def test_the_proxy_splits_mget(self):
        cluster = Cluster(self, 3, options=("--cluster-routing", "proxy",
                                            "--proxy-split-requests", "yes"))
        cluster.create(3)
        ask = plain_client(cluster[0].port)
        for number in range(9):
            ask("JSON.SET", number, "$", text({"n": number}))
        self.assertEqual(ask("JSON.MGET", *range(10), "n"), [*map(str, range(9)), None])

    def test_backups_dumps_and_a_follower_bring_documents(self):
        source, ask = self.start_with_documents()
        folder = self.folder()
        self.assertEqual(cli("backup", "create", f"{folder}/backups", "-p", source.port)[0], 0)
        self.dump(source, f"{folder}/dump.rdb")
        for tool in (("restore", f"{folder}/backups"), ("import", f"{folder}/dump.rdb"), None):
            target = self.start_server()
            if tool:
                self.assertEqual(cli(*tool, "-p", target.port)[0], 0, tool)
            else:
                plain_client(target.port)("REPLICAOF", "127.0.0.1", source.port)
                wait_until(lambda: plain_client(target.port)("INFO")["master_link_status"] == "up",
                           30, "the copy")
                ask("JSON.ARRAPPEND", "large", "$.log", 3)
            both = (f"redis://{node(source)}", node(target))
            wait_until(lambda: cli("compare", *both)[0] == 0, 30, f"equal after {tool}")
        source.await_log("needs the JSON module")

    def dump(self, server, path):
        subprocess.run(["redis-cli", "-p", str(server.port), "--rdb", path], check=True,
                       capture_output=True)

    def test_compare_names_paths_and_repair_merges_them(self):
        one, ask = self.start_with_documents()
        other = self.start_server()
        self.assertEqual(cli("repair", node(one), node(other))[0], 0)
        ask("JSON.SET", "large", "$['first name']", '"Ann"')
        plain_client(other.port)("JSON.ARRAPPEND", "large", "$.log", 3)
        for side, paths in ((node(one), ("$['first name']", "$.log (appended item)")),
                            (f"redis://{node(one)}", ("$['first name']", "$.log[2]"))):
            code, output, _ = cli("compare", side, node(other))
            self.assertEqual(code, 1)
            for path in paths:
                self.assertIn(path, output)
        self.assertEqual(cli("repair", node(one), node(other))[0], 0)
        self.assertEqual(ask("JSON.GET", "large", "log", "['first name']"),
                         text({"log": [1, 2, 3], "['first name']": "Ann"}))

        ask("JSON.SET", "small", "$", '{"a":1,"b":2}')
        plain_client(other.port)("JSON.SET", "small", "$", '{"b":2,"a":1}')
        self.assert_equal(f"redis://{node(one)}", node(other))


class Budget(CompareCase):
    def test_small_requests_that_multiply_are_refused_through_a_member(self):
        members = self.new_set().start()
        ask = plain_client(members.replicas()[0].port)
        zeros = text([0] * 10_000)
        ask("JSON.SET", "zeros", "$", zeros)
        ask("JSON.SET", "text", "$", text(["ab" * 500_000]))
        pattern = "[ab]{1000}" * 8 + "c"
        for request in (("JSON.MGET", *["text"] * 4000, "$"),
                        ("JSON.SET", "zeros", "$[*]", zeros),
                        ("JSON.DEL", "text", f"$[?(@ =~ '{pattern}')]")):
            with self.assertRaisesRegex(redis.ResponseError, "exceeds its budget"):
                ask(*request)
        self.assertLess(members.primary().server.peak_bytes(), 900 << 20)
        self.assertEqual((ask("JSON.GET", "zeros"), ask("JSON.ARRLEN", "text")), (zeros, 1))

    @heavy
    def test_an_array_of_80_mb_is_refused_and_an_ordinary_document_of_20_mb_is_not(self):
        ask = plain_client(self.start_server().port)
        with self.assertRaisesRegex(redis.ResponseError, "exceeds its budget"):
            ask("JSON.SET", "doc", "$", "[" + "0," * 40_000_000 + "0]")
        items = [{"id": n, "name": f"the item with the number {n}", "tags": ["new", "small"]}
                 for n in range(280_000)]
        ask("JSON.SET", "doc", "$", text(items))
        self.assertEqual(ask("JSON.NUMINCRBY", "doc", "$[?(@.id==7)].id", 1), "[8]")
        items[7]["id"] = 8
        self.assertTrue(ask("JSON.GET", "doc") == text(items))


class Sites(SitesCase):
    def test_increments_of_different_items_both_stay(self):
        eu, us = self.pair()
        asks = [plain_client(site.port) for site in (eu, us)]
        documents = {key: {"items": [{"n": 0} for _ in range(size)]}
                     for key, size in (("short", 2), ("long", 5000))}
        for key, document in documents.items():
            asks[0]("JSON.SET", key, "$", text(document))
        await_writes(eu, us)
        self.part(eu, us)
        for key, document in documents.items():
            for index, delta in enumerate((5, 7)):
                asks[index]("JSON.NUMINCRBY", key, f"$.items[{index}].n", delta)
                document["items"][index]["n"] = delta
        eu.do("resume", us.name)
        await_links(eu, us)
        await_writes(eu, us)
        for key, document in documents.items():
            self.assertTrue({ask("JSON.GET", key) for ask in asks} == {text(document)}, key)

    @heavy
    def test_three_under_cuts_lose_no_increment_and_no_item(self):
        eu, us = self.pair()
        sites = [eu, us, self.site("ap").join(eu)]
        await_links(*sites)
        asks = [plain_client(site.port) for site in sites]
        asks[0]("JSON.SET", "doc", "$", text({"n": 0, "log": [], "by": {}}))
        await_writes(*sites)
        chance = random.Random(1)
        for number in range(300):
            if number % 50 == 0:
                parted = chance.sample(sites, 2)
                self.part(*parted)
            ask = chance.choice(asks)
            ask("JSON.NUMINCRBY", "doc", "$.n", number)
            ask("JSON.ARRAPPEND", "doc", "$.log", number)
            ask("JSON.MERGE", "doc", "$.by", text({number: 1, "last": number}))
            if number % 50 == 49:
                parted[0].do("resume", parted[1].name)
                await_links(*parted)
        await_writes(*sites)
        (document,) = {ask("JSON.GET", "doc") for ask in asks}
        document = json.loads(document)
        self.assertEqual((document["n"], sorted(document["log"]), len(document["by"])),
                         (sum(range(300)), list(range(300)), 301))
        lost = "".join(site.cli("set-aside", "list")[1] for site in sites)
        self.assertIn("doc", lost)


if __name__ == "__main__":
    main()
