#!/usr/bin/env python3
"""ioredis, node-redis and redis-py decode the same results from this server as from redis-server.

They make the calls of declared/calls.txt, on one node and on a cluster. Each command of Redis 7.4
that a client declares is among these calls, or named below.
"""

import inspect
import json
import os
import re
import shutil
import subprocess
from functools import partial
from types import SimpleNamespace

import redis

from differential.table import arguments
from differential_test import reference_server
from harness.case import E2ETest, main
from harness.cluster import Cluster
from harness.node import install

FOLDER = os.path.join(os.path.dirname(os.path.abspath(__file__)), "declared")
# docs/internals/commands.md says why.
MISSING = set("module|load module|loadex module|unload pfdebug pfselftest".split())
# These change the connection or the node, or need more than one call. Other tests have them.
ELSEWHERE = set("""asking cluster command|docs config|rewrite discard exec failover function|kill
    function|restore latency|graph memory|stats migrate monitor multi psubscribe psync punsubscribe
    quit replconf reset restore restore-asking script|debug script|kill shutdown ssubscribe
    subscribe sunsubscribe sync unsubscribe acl|load acl|log acl|save acl|setuser
    module module|list""".split())


def read_calls(mode):
    """[(marks, arguments)]"""
    with open(os.path.join(FOLDER, "calls.txt"), encoding="ascii") as lines:
        texts = [text for line in lines if line[0] not in "#\n" for text in line.split(" ; ")]
    calls = [re.match(r"([1C~%]+ |)(.*)", text).groups() for text in texts]
    return [(marks, [arg.decode() for arg in arguments(text)]) for marks, text in calls
            if ("1" if mode == "cluster" else "C") not in marks]


def call_npm(kind, port, mode, calls):
    folder = os.environ["SYNTROPY_E2E_NODE"] + "-declared"
    install(folder)
    output = json.loads(subprocess.check_output(
        ["node", os.path.join(FOLDER, "npm_calls.js"), kind, str(port), mode],
        input=json.dumps(calls).encode(), timeout=120,
        env={**os.environ, "NODE_PATH": os.path.join(folder, "node_modules")}))
    return output["declared"], output["results"]


def call_redis_py(port, mode, calls):
    declared = re.findall(r'"([A-Z][A-Z_ -]+)"', inspect.getsource(redis.commands.core)
                          + inspect.getsource(redis.commands.cluster))
    geo = dict.fromkeys(("store", "store_dist", "withdist", "withcoord", "withhash"))
    options = {"OBJECT": {"infotype": ""},  # what its methods tell its decoders
               **dict.fromkeys(("GEORADIUS", "GEORADIUSBYMEMBER", "GEOSEARCH"), geo)}
    results = []
    with (redis.RedisCluster if mode == "cluster" else redis.Redis)("127.0.0.1", port) as client:
        for args in calls:
            words = 2 if " ".join(args[:2]) in declared else 1
            name = " ".join(args[:words])
            rest = [int(arg) if arg.isdigit() else arg for arg in args[words:]]
            try:
                results.append(client.execute_command(name, *rest, **options.get(name, {})))
            except Exception as error:
                results.append({"failed": repr(error)})
    return declared, results


def has_types_of(ours, theirs):
    """Ours may have more fields."""
    if isinstance(ours, dict) and isinstance(theirs, dict):
        return all(name in ours and has_types_of(ours[name], theirs[name]) for name in theirs)
    if isinstance(ours, list) and isinstance(theirs, list):
        return bool(ours) == bool(theirs) and all(map(has_types_of, ours, theirs))
    return type(ours) is type(theirs)


def command_names(client):
    return {name.decode() for _, name in client.call("COMMAND", "LIST")[1]}


class DeclaredCommands(E2ETest):
    def setUp(self):
        if not (reference_server() and shutil.which("node") and shutil.which("npm")):
            self.skipTest("needs redis-server 7.4, node and npm")

    def start(self, mode, binary=None):
        start = partial(self.start_server, binary=binary)
        if mode == "node":
            return start()
        owner = SimpleNamespace(start_server=start, addCleanup=self.addCleanup)
        return Cluster(owner, 3, node_timeout_ms=15000).create(3)[0].server

    def check_results(self, calls, ours, theirs):
        for (marks, args), our, their in zip(calls, ours, theirs, strict=True):
            with self.subTest(call=" ".join(args)):
                self.assertFalse(isinstance(their, dict) and "failed" in their, their)
                if "~" in marks:
                    self.assertTrue(has_types_of(our, their), f"{our} != {their}")
                else:
                    (self.assertCountEqual if "%" in marks else self.assertEqual)(our, their)

    def check_coverage(self, declared, reference):
        names = {spelling.lower() for name in declared
                 for spelling in (name, re.sub("[ _]", "|", name, count=1))}
        names &= command_names(self.connect(reference))
        self.assertGreater(len(names), 200)
        called = {"|".join(args[:words]).lower() for words in (1, 2)
                  for _, args in read_calls("node") + read_calls("cluster")}
        left = names - called - MISSING - ELSEWHERE
        self.assertEqual({name for name in left if name.split("|")[0] not in ELSEWHERE}, set())

    def check_clients(self, mode):
        calls = read_calls(mode)
        servers = None
        for name, call in (("ioredis", partial(call_npm, "ioredis")), ("redis-py", call_redis_py),
                           ("node-redis", partial(call_npm, "node-redis"))):
            if mode == "node" or not servers:  # a cluster of Redis takes seconds to start
                servers = self.start(mode), self.start(mode, reference_server())
            with self.subTest(client=name):
                (declared, ours), (_, theirs) = (
                    call(server.port, mode, [args for _, args in calls]) for server in servers)
                self.check_results(calls, ours, theirs)
                self.check_coverage(declared, servers[1])
            for server in servers if mode == "cluster" else ():
                with redis.RedisCluster("127.0.0.1", server.port) as client:
                    client.flushall()

    def test_on_one_node(self):
        self.check_clients("node")

    def test_on_a_cluster(self):
        self.check_clients("cluster")

    def test_what_is_missing_says_why(self):
        ours = self.connect(self.start("node"))
        theirs = self.connect(self.start("node", reference_server()))
        missing = command_names(theirs) - command_names(ours)
        self.assertEqual(missing - {"failover"}, MISSING)
        for name in missing:
            self.assertIn(b"(Syntropy has ", ours.call(*name.split("|"))[1])


if __name__ == "__main__":
    main()
