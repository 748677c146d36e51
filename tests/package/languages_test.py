"""The C library and the Python wheel, as a stranger has them: languages_test.py PREFIX BUILD."""

import importlib
import logging
import os
import pathlib
import queue
import shutil
import signal
import subprocess
import sys
import tempfile
import textwrap
import time
import unittest

import redis

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests" / "e2e"))

from harness.case import main  # noqa: E402
from harness.quick import heavy  # noqa: E402
from harness.server import free_port  # noqa: E402
from harness.sites_case import SitesCase  # noqa: E402

PREFIX, BUILD = pathlib.Path(sys.argv.pop(1)), pathlib.Path(sys.argv.pop(1))
LIBRARY = next(PREFIX.rglob("libsyntropy-c.so"))
HOME = pathlib.Path(tempfile.mkdtemp(prefix="syntropy-languages-"))
ENVIRONMENT = {**os.environ, "PKG_CONFIG_PATH": str(LIBRARY.parent / "pkgconfig"),
               "LD_LIBRARY_PATH": str(LIBRARY.parent), "PYTHONPATH": str(HOME / "packages")}

PRELUDE = """
import contextlib, logging, multiprocessing, os, signal, sys, threading, redis, syntropy
signal.signal(signal.SIGINT, signal.default_int_handler)
node = syntropy.Node(sys.argv[1])
def await_blocked(count):
    while b"total_blocking_keys:%d" % count not in node.execute("INFO", "clients"):
        pass
    return "blocked"
def block():
    waiter = threading.Thread(target=node.execute, args=("BLPOP", "jobs", 0), daemon=True)
    waiter.start()
    await_blocked(1)
    return waiter
"""


def run(*command):
    return subprocess.run(command, cwd=HOME, env=ENVIRONMENT, check=True, text=True,
                          stdout=subprocess.PIPE).stdout


def setUpModule():
    unittest.addModuleCleanup(shutil.rmtree, HOME)
    shutil.copytree(ROOT / "docs" / "examples" / "counter", HOME, dirs_exist_ok=True)
    run("cc", "-std=c99", "-Wall", "-Wextra", "-Wpedantic", "-Werror", "counter.c", "-o", "counter",
        *run("pkg-config", "--cflags", "--libs", "syntropy").split())
    run(sys.executable, "-m", "pip", "install", "--no-index", "--target", "packages",
        "--root-user-action=ignore", next((BUILD / "wheel").glob("*.whl")))
    sys.path.insert(0, str(HOME / "packages"))


class Programs(SitesCase):
    def start(self, *command):
        process = self.enterContext(subprocess.Popen(
            command, cwd=HOME, env=ENVIRONMENT, text=True, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(process.kill)

        def say(line):
            print(line, file=process.stdin, flush=True)
            return process.stdout.readline().strip() or process.stderr.read()
        return process, say

    def write_offline_die_and_sync(self, name, *program):
        hub = self.site("hub").create()
        hub.text("INCRBY", "{door}count", 1000)
        command = (*program, name, hub.do("invite", name, "--edge", "--write", "{door}"))
        hub.nodes[0].kill()
        process, say = self.start(*command)
        self.assertEqual([say("offline") for _ in range(100)], list(map(str, range(1, 101))))
        self.assertEqual(say("sync"), "2 keys are unsent")
        process.kill()
        process.wait()
        hub.start().text("SET", "{door}last", "hub")
        hub.do("pause", name)
        process, say = self.start(*command)
        hub.do("resume", name)
        self.eventually(lambda: say("sync") == "0 keys are unsent", "it is in sync")
        self.assertEqual(hub.text("GET", "{door}count"), "1100")
        self.assertEqual((hub.text("GET", "{door}last"), say("online")), ("hub", "1101"))
        output, errors = process.communicate(timeout=60)
        self.assertEqual((process.returncode, output), (0, ""), errors)
        self.assertEqual(errors.count("my write of {door}last has lost"), 1, errors)

    def test_c(self):
        self.write_offline_die_and_sync("in-c", "./counter")

    def test_python(self):
        self.write_offline_die_and_sync("in-python", sys.executable, "counter.py")

    def test_the_library_exports_only_its_header(self):
        lines = run("nm", "--dynamic", "--defined-only", LIBRARY).splitlines()
        names = {line.split()[-1].split("@")[0] for line in lines} - {"SYNTROPY_1"}
        header = (PREFIX / "include" / "syntropy" / "c.h").read_text()
        self.assertEqual([name for name in names if f" {name}(" not in header], [])
        self.assertIn("syntropy_open", names)

    def test_the_library_needs_no_shared_libstdcxx(self):
        """Debian's libraries need none that is newer than Debian's."""
        needed = run("readelf", "--version-info", LIBRARY)
        self.assertIn("GLIBC_", needed)
        self.assertNotRegex(needed, "GLIBCXX_|CXXABI_")

    def python(self, script):
        """Starts it with a node that has the name `node`."""
        folder = self.enterContext(tempfile.TemporaryDirectory())
        return self.start(sys.executable, "-c", PRELUDE + textwrap.dedent(script), folder)[0]

    def assert_ends(self, process, output):
        printed, errors = process.communicate(timeout=60)
        self.assertEqual((printed, errors != "", process.returncode), (output, False, 0), errors)

    def test_a_forked_python_fails_its_calls_and_exits(self):
        self.assert_ends(self.python("""
            r = node.client().client()  # keeps one connection
            waiter = block()
            def failure(call):
                try:
                    call()
                except (syntropy.Error, redis.ConnectionError) as error:
                    return "forked" in str(error) or "not connected" in str(error)
            def put(key):
                node.put(key, "child")
            with node:
                if os.fork() == 0:
                    print([failure(call) for call in (
                        lambda: put("k"), lambda: node.get("k"), lambda: node.execute("PING"),
                        node.flush, node.close, r.ping, node.client().ping,
                        lambda: syntropy.Node(sys.argv[1] + "/other"))].count(True))
                    sys.exit(7)
                print(os.waitstatus_to_exitcode(os.wait()[1]), flush=True)
                with multiprocessing.get_context("fork").Pool(2) as pool:
                    print(failure(lambda: pool.map(put, "ab")), r.dbsize())
                r.lpush("jobs", "job")
                waiter.join()
            """), "8\n7\nTrue 0\n")

    def test_ctrl_c_withdraws_only_the_call_of_the_main_thread(self):
        process = self.python("""
            waiter = block()
            threading.Thread(target=lambda: print(await_blocked(2), flush=True)).start()
            try:
                node.execute("BLPOP", "mine", 0)
            except KeyboardInterrupt:
                node.execute("LPUSH", "mine", "kept")
                print(node.execute("LLEN", "mine"), waiter.is_alive())
            """)
        self.assertEqual(process.stdout.readline(), "blocked\n")
        process.send_signal(signal.SIGINT)
        self.assert_ends(process, "1 True\n")

    def test_a_signal_handler_closes_the_node_of_a_sync(self):
        hub = self.site("hub").create()
        invitation = hub.do("invite", "till", "--edge", "--write", "till:")
        hub.nodes[0].kill()
        self.assert_ends(self.python(f"""
            logging.disable()
            node.join_site({invitation!r})
            signal.signal(signal.SIGALRM, lambda *_: node.close())
            signal.setitimer(signal.ITIMER_REAL, 0.3)
            try:
                node.sync(3600)
            except syntropy.Error as error:
                print(error.code.name)
            """), "UNAVAILABLE\n")

    def test_ctrl_c_ends_a_write_that_waits_for_a_lost_majority(self):
        port = next(port for port in iter(free_port, None) if port < 55_000)
        options = {"replica-set": "shop", "seeds": "127.0.0.1,127.0.0.2,127.0.0.3", "port": port,
                   "cluster-write-acks-timeout": 3_600_000}
        self.assert_ends(self.python(f"""
            logging.disable()
            first, *others = (syntropy.Node(f"{{sys.argv[1]}}/{{number}}", {{
                **{options}, "bind": f"127.0.0.{{number}}", "replica-priority": int(number == 1)
            }}) for number in (1, 2, 3))
            while True:
                with contextlib.suppress(syntropy.Error):
                    if first.execute("SET", "k", 1) and first.execute("WAIT", 2, 100) == 2:
                        break
            for other in others:
                other.close()
            signal.signal(signal.SIGALRM, signal.default_int_handler)
            signal.setitimer(signal.ITIMER_REAL, 0.3)
            try:
                first.put("k", 2)
            except KeyboardInterrupt:
                print("interrupted")
            """), "interrupted\n")


class Module(unittest.TestCase):
    def setUp(self):
        self.syntropy = importlib.import_module("syntropy")
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        with self.assertLogs("syntropy", logging.INFO) as logged:
            self.node = self.enterContext(self.syntropy.Node(self.folder, {"maxmemory": "64mb"}))
        self.assertIn("opened the store", "".join(logged.output))

    def test_typed_calls_commands_and_errors(self):
        node, changes = self.node, queue.Queue()
        node.on_change(lambda keys, _: changes.put(keys))
        node.put(b"k\0ey", b"v\0", ttl=100)
        self.assertEqual(changes.get(timeout=30), [b"k\0ey"])
        node.put("empty", "")
        self.assertEqual([node.get(key) for key in (b"k\0ey", "empty", "no")], [b"v\0", b"", None])
        self.assertEqual(node.execute("EVAL", "return {1, {'a'}, false}", 0), [1, [b"a"], None])
        self.assertEqual((node.remove("empty"), node.remove("empty")), (True, False))
        for call, reason in ((lambda: node.execute("INCR", b"k\0ey"), "not an integer"),
                             (lambda: node.put("k", "v", ttl=0), "negative"),
                             (node.unsent, "no site"),
                             (lambda: self.syntropy.Node(self.folder), "lock|open|use"),
                             (lambda: self.syntropy.Node(self.folder, {"nope": 1}), "nope"),
                             (lambda: node.close() or node.get("k"), "closed")):
            self.assertRaisesRegex(self.syntropy.Error, reason, call)

    def test_code_for_redis_py_runs_unchanged(self):
        r = self.node.client(decode_responses=True, db=2)
        r.zadd("board", {"ada": 2.5})
        self.assertEqual(r.zrange("board", 0, -1, withscores=True), [("ada", 2.5)])
        self.assertEqual(r.transaction(lambda pipe: pipe.multi() or pipe.incr("n"), "n"), [1])
        with r.lock("lock", timeout=60), r.pubsub(ignore_subscribe_messages=True) as listener:
            listener.subscribe("news")
            listener.get_message(timeout=30)
            self.assertEqual(r.publish("news", "hello"), 1)
            self.assertEqual(listener.get_message(timeout=30)["data"], "hello")
        self.assertIsNone(r.blpop("jobs", timeout=0.2))
        self.assertRaises(redis.ResponseError, r.lpush, "board", "x")
        self.assertIsNone(self.node.get("n"))
        self.node.close()
        self.assertRaises(redis.ConnectionError, r.get, "n")

    @heavy
    def test_a_node_that_has_rested_does_its_upkeep_again(self):
        time.sleep(13)
        self.node.put("soon", "v", ttl=0.1)
        time.sleep(1)
        self.assertIn(b"expired_keys:1", self.node.execute("INFO", "stats"))


if __name__ == "__main__":
    main()
