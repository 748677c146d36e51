"""The list of problems, the metrics, and the dashboard's routes, without a browser."""

import os
import socket
import ssl
import subprocess
import tempfile

from harness.case import main
from harness.cli import cli
from harness.dashboard import DashboardCase, basic, eventually
from harness.server import ServerFailure, free_port
from harness.waiting import plain

SNAPSHOT = {"name": "snapshot", "node": "self"}


class LoneNode(DashboardCase):
    def test_files_and_bad_requests(self):
        node = self.start_node()
        idle = socket.create_connection(("127.0.0.1", node.web_port))
        self.addCleanup(idle.close)
        self.assertIn("<title>Syntropy", node.http("/?a=b")[1])
        self.assertEqual(node.http("/healthz"), (200, "ok\n"))
        self.assertEqual(node.http("/main.js", method="HEAD"), (200, ""))
        self.assertEqual(node.http("/../main.js")[0], 404)
        self.assertEqual(node.http("/", method="DELETE")[0], 405)
        self.assertEqual(node.http("/", long="x" * 20000)[0], 431)
        self.assertEqual(node.http("/api/login", "x" * 20000)[0], 413)
        for body in ("{", "[" * 8000 + "]" * 8000, {"name": 1}, {"name": "flush"}):
            self.assertEqual(node.http("/api/actions", body)[0], 400)
        self.assertEqual(node.http("/api/actions", SNAPSHOT, content_type="text/plain")[0], 400)
        self.assertEqual(node.http("/api/actions", SNAPSHOT, sec_fetch_site="same-site")[0], 403)
        self.assertEqual(node.http("/api/cluster", host="other.test")[0], 401)
        self.assertEqual(node.http("/api/cluster", forwarded="for=unknown")[0], 401)
        self.assertEqual(node.http("/api/login", {"user": "default"}, host="other.test")[0], 401)
        node.text("CONFIG", "SET", "dashboard-read-only", "yes")
        self.assertEqual(node.http("/api/actions", SNAPSHOT)[0], 403)
        self.assertEqual(node.server.stop(), 0)

    def test_rights_are_checked_on_each_request(self):
        node = self.start_node("--requirepass", "admin")
        node.text("AUTH", "admin")
        node.text("ACL", "SETUSER", "ann", "on", ">a:b")

        def log_in():
            reply = node.http("/api/login", {"user": "ann", "password": "a:b"})[1]
            return {"authorization": "Bearer " + reply["token"]}

        ann = log_in()
        for path in ("/metrics", "/api/cluster", "/api/slots", "/api/nodes/self"):
            self.assertEqual((node.http(path)[0], node.http(path, **ann)[0]), (401, 403))
        node.text("ACL", "SETUSER", "ann", "+info", "+bgsave")
        self.assertEqual(node.http("/metrics", authorization=basic("ann", "a:b"))[0], 200)
        self.assertNotIn("slow", node.http("/api/nodes/self", **ann)[1])
        start = {**SNAPSHOT, "plan": node.http("/api/actions", SNAPSHOT, **ann)[1]["plan"]}
        admin = basic("default", "admin")
        self.assertEqual(node.http("/api/actions", start, authorization=admin)[0], 409)
        for rule, status in (("-bgsave", 403), ("+bgsave", 202), ("on", 409)):
            node.text("ACL", "SETUSER", "ann", rule)
            self.assertEqual(node.http("/api/actions", start, **ann)[0], status)
        eventually(lambda: "'snapshot' by ann: Done" in node.log(), "the snapshot is made")
        node.http("/api/logout", {}, **ann)
        self.assertEqual(node.http("/metrics", **ann)[0], 401)
        for change in ("SETUSER ann off", "SETUSER ann resetpass >new", "DELUSER ann"):
            node.text("ACL", "SETUSER", "ann", "on", ">a:b")
            ann = log_in()
            node.text("ACL", *change.split())
            self.assertEqual(node.http("/metrics", **ann)[0], 401)
        guesses = (basic("default", f"guess{number}") for number in range(1 << 30))
        eventually(lambda: node.http("/metrics", authorization=next(guesses))[0] == 429,
                   "wrong passwords are slowed down")
        self.assertIn("name=dashboard", str(node.call("ACL", "LOG")))

    def test_https(self):
        with self.assertRaisesRegex(ServerFailure, "set 'tls-cert-file'"):
            self.start_server("--port", 0, "--dashboard-port", free_port(), "--dashboard-bind", "*")
        folder = self.enterContext(tempfile.TemporaryDirectory())
        cert, key = os.path.join(folder, "cert"), os.path.join(folder, "key")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=n",
                        "-addext", "subjectAltName=IP:127.0.0.1", "-out", cert, "-keyout", key],
                       check=True, capture_output=True)
        node = self.start_node("--tls-cert-file", cert, "--tls-key-file", key)
        node.tls = ssl.create_default_context(cafile=cert)
        self.assertEqual(node.http("/metrics")[0], 401)
        node.text("SET", "k", "v")
        node.text("CONFIG", "SET", "requirepass", "word")
        metrics = node.http("/metrics", authorization=basic("default", "word"))[1].splitlines()
        self.assertIn('redis_db_keys{db="db0"} 1', metrics)
        self.assertIn('redis_commands_total{cmd="set"} 1', metrics)

    def test_a_node_that_refuses_clients_says_so_everywhere(self):
        node = self.start_node(clustered=True)
        title = "16384 slots have no owner"
        eventually(lambda: title in node.log(), "the log has the problem")
        code, text, _ = cli("status", "-p", node.port)
        self.assertEqual(code, 1)
        self.assertIn("PROBLEM  " + title, text)
        self.assertEqual(node.http("/healthz")[0], 503)
        status, kinds = node.http("/healthz/cluster")
        self.assertEqual((status, "slots-unassigned" in kinds.split()), (503, True))
        self.assertIn('kind="slots-unassigned"', node.http("/metrics")[1])
        self.assertIn(title, str(node.overview()["problems"]))
        self.assertRegex(node.log(), r"\.\d{3}[+-]\d\d:\d\d warning health")
        node.text("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        eventually(lambda: "Resolved: " + title in node.log(), "the log has its end")
        self.assertEqual(cli("status", "-p", node.port)[0], 0)


class InACluster(DashboardCase):
    def act(self, node, /, **fields):
        """Plans an action, starts it and waits for its end."""
        def start():
            status, offer = node.http("/api/actions", fields)
            if status == 200:
                status = node.http("/api/actions", {**fields, "plan": offer["plan"]})[0]
            self.assertIn(status, (202, 409), offer)  # 409: the cluster is still changing
            return status == 202

        eventually(start, f"{fields} starts")
        eventually(lambda: node.overview()["actions"][-1]["ended_ms"], f"{fields} ends")
        self.assertEqual(node.overview()["actions"][-1]["error"], "")

    def test_actions_and_a_dead_primary(self):
        cluster = self.start_nodes(4)
        first, second, third, spare = cluster.nodes
        created = cli("cluster", "create", first.address, second.address, third.address, "--yes")
        self.assertEqual(created[0], 0, created)
        eventually(lambda: plain(first.call("SET", "b", "kept")) == "OK", "slot 3300 is served")
        for wrong in ({"name": "add", "address": second.address}, {"name": "add", "address": "x"},
                      {"name": "move", "slots": "9-16384", "to": third.address},
                      {"name": "failover", "node": third.address, "how": "safe"}):
            self.assertEqual(first.http("/api/actions", wrong)[0], 400, wrong)
        removal = {"name": "remove", "node": third.address}
        removal["plan"] = first.http("/api/actions", removal)[1]["plan"]
        self.assertIn("To confirm", first.http("/api/actions", removal)[1]["error"])
        placed = {"name": "add", "address": spare.address, "primary": "auto"}
        self.assertIn("a replica of", str(first.http("/api/actions", placed)[1]))
        self.act(first, name="add", address=spare.address, primary=second.address)
        self.assertTrue(spare.is_linked())
        removal["confirm"] = third.address
        self.assertIn("has changed", first.http("/api/actions", removal)[1]["error"])
        cluster.wait_ok()
        self.act(first, name="move", slots="3300, 7-9", to=third.address)
        eventually(lambda: plain(third.call("GET", "b")) == "kept", "the key has moved")
        eventually(lambda: all(node.nodes().get(spare.id(), {}).get("primary")
                               for node in cluster.nodes), "all know the replica")

        second.kill()
        problem = f'kind="last-copy",node="{second.address}"'
        eventually(lambda: problem in first.http("/metrics")[1], "the replica takes over")
        eventually(lambda: "master" in first.nodes()[spare.id()]["flags"], "its role is known")
        ports = [[int(member[3]) for member in shard[3]]
                 for shard in plain(first.call("CLUSTER", "SHARDS"))]
        self.assertCountEqual(ports, [[first.port], [spare.port, second.port], [third.port]])
        cluster.wait_ok([first, third, spare])
        eventually(lambda: "master" in third.nodes()[spare.id()]["flags"], "the new role is known")
        self.assertRegex(first.log(), rf"node {second.address} \(\w+\) is down")

        self.act(first, name="serve-rest")
        self.act(first, name="remove", node=second.address, confirm=second.address)
        self.act(first, name="remove", node=third.address, confirm=third.address)
        cluster.wait_known(2, [first, spare])
        eventually(lambda: "kept" in [plain(node.call("GET", "b")) for node in (first, spare)],
                   "the key has moved again")
        self.assertEqual(first.server.stop(), 0)


if __name__ == "__main__":
    main()
