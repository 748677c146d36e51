"""The dashboard in Chromium, and the metrics, alerts and Grafana queries by promtool.

Needs Debian's chromium, chromium-driver, python3-selenium and prometheus.
If SYNTROPY_SCREENSHOTS names a folder, pictures of the page go there.
"""

import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import threading

from selenium import webdriver
from selenium.common.exceptions import StaleElementReferenceException
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys
from selenium.webdriver.support.ui import Select, WebDriverWait

from faults import disks
from harness.case import main
from harness.cluster import SETTLE_TIMEOUT_S
from harness.dashboard import DashboardCase, basic, eventually
from harness.machines import Machines
from harness.server import free_port
from harness.sites import Site

TOP = pathlib.Path(__file__).resolve().parents[2]
ALL_WELL = ["Yes", "Only from a mistake", "Nothing now"]  # without a backup
PHONE_PX = 360


class BrowserCase(DashboardCase):
    @classmethod
    def setUpClass(cls):
        options = webdriver.ChromeOptions()
        for argument in ("--headless=new", "--no-sandbox", "--disable-gpu", "--no-proxy-server",
                         "--disable-dev-shm-usage", "--disable-background-networking",
                         "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"):
            options.add_argument(argument)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        cls.browser = webdriver.Chrome(service=Service(shutil.which("chromedriver")),
                                       options=options)
        cls.addClassCleanup(cls.browser.quit)

    def tearDown(self):
        self.browser.get("about:blank")
        self.assertEqual([entry["message"] for entry in self.browser.get_log("browser")
                          if entry["level"] == "SEVERE" and entry["source"] != "network"
                          and "Failed to fetch" not in entry["message"]], [])

    def resize(self, width):
        self.browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
            "width": width, "height": 1500, "deviceScaleFactor": 1, "mobile": False})

    def open(self, node):
        self.resize(1300)
        self.browser.get(f"http://127.0.0.1:{node.web_port}/")

    def until(self, condition):
        wait = WebDriverWait(self.browser, SETTLE_TIMEOUT_S, 0.2, [StaleElementReferenceException])
        try:
            return wait.until(lambda _: condition())
        except Exception as error:
            raise AssertionError(f"the page shows: {self.texts('body')}") from error

    def texts(self, selector):
        return self.browser.execute_script(
            "return [...document.querySelectorAll(arguments[0])].map((e) => e.innerText)", selector)

    def find(self, selector):
        return self.until(lambda: self.browser.find_element(By.CSS_SELECTOR, selector))

    def see(self, selector, text):
        self.until(lambda: text in " ".join(self.texts(selector)))

    def see_answers(self, answers):
        self.until(lambda: self.texts(".said span:last-child") == answers)

    def click(self, text):
        path = f"//*[self::a or self::button][.='{text}']"
        self.until(lambda: self.browser.find_element(By.XPATH, path).click() or True)

    def log_in(self, user, password):
        for name, keys in (("user", user), ("password", password + Keys.ENTER)):
            self.find(f"[name={name}]").clear()
            self.find(f"[name={name}]").send_keys(keys)

    def look(self, name):
        """The page must not scroll sideways, on a phone or on a desktop."""
        for width in (PHONE_PX, 1300):
            self.resize(width)
            if folder := os.environ.get("SYNTROPY_SCREENSHOTS"):
                self.browser.save_screenshot(f"{folder}/{name}-{width}.png")
            used = self.browser.execute_script("return document.documentElement.scrollWidth")
            self.assertLessEqual(used, width, name)


class Page(BrowserCase):
    def fill(self, node):
        """It keeps the keys of its own slots."""
        self.connect(node.server).pipeline([["SET", f"key:{i}", "x" * 100] for i in range(6000)])

    def test_a_site_that_is_away_holds_back_purging(self):
        port = free_port()
        eu = Site(self.new_server, "eu", "--dashboard-port", port).start().create()
        self.addCleanup(eu.disconnect)
        us = Site(self.new_server, "us").start().join(eu)
        Site(self.new_server, "shop").start().join(eu, "--edge", "--write", "{shop}")
        self.resize(1300)
        self.browser.get(f"http://127.0.0.1:{port}/")
        self.see(".sites [data-key=us]", "following")
        self.see(".answers", "Other sites have copies")
        us.nodes[0].kill()
        eu.text("DEL", *range(100))
        self.see(".sites", "they wait for the site 'us'")
        self.see("body", "has held back purging")
        self.look("sites")

    def test_a_primary_is_killed_and_returns_and_is_promoted(self):
        cluster = self.start_nodes(6, "--anti-entropy-interval", 5).create(3)
        for node in cluster.nodes[:3]:
            self.fill(node)
        victim = cluster[1]
        self.open(cluster[0])
        self.see_answers(ALL_WELL)
        self.see(".answers", "There is no backup")
        self.look("cluster")
        victim.kill()
        self.see_answers(["Yes", "At the next failure", f"Start {victim.address}"])
        self.assertEqual(len(self.texts("tr.shard")), 3)
        self.see(".shards tbody:nth-of-type(2)", "was primary")
        self.see(".events", f"{cluster[4].address} became a primary")
        self.look("killed")
        victim.start()
        self.see_answers(ALL_WELL)

        for text in (victim.address, "Promote…", "Show the plan", "Start"):
            self.click(text)
        self.see(".actions", "Done")
        self.assertTrue(victim.is_primary())
        self.click("← Cluster")
        self.see_answers(ALL_WELL)

        victim.kill()
        cluster[4].kill()
        self.see_answers(["No", "Yes", f"Start {victim.address}"])
        self.click("◐")
        self.look("down")
        for text in ("Serve the other slots…", "Show the plan", "Start"):
            self.click(text)
        self.see(".said", "Only some keys")
        cluster[0].kill()
        self.see("#late a", cluster[2].address)
        self.assertIn("No answer", self.browser.title)

    def test_a_rebalance_by_traffic(self):
        cluster = self.start_nodes(3, "--cluster-slot-stats-enabled", "yes").create(3)
        self.fill(cluster[0])
        keys = cluster[0].keys()
        self.open(cluster[1])
        self.click("Rebalance…")
        self.click("Show the plan")
        self.see("#plan", "nothing to do")
        Select(self.find("[name=by]")).select_by_value("traffic")
        self.click("Show the plan")
        self.see("#plan", f"from {cluster[0].address}")
        self.look("rebalance")
        self.click("Start")
        self.see(".actions", "Done")
        cluster.wait_ok()
        self.assertLessEqual(len(cluster[0].call("CLUSTER", "SLOTS")[1]), 6)
        eventually(lambda: all(abs(node.keys() - keys / 3) < keys / 20 for node in cluster.nodes),
                   "each has a third")

    def test_a_move_to_a_frozen_node_is_canceled_and_the_node_removed(self):
        cluster = self.start_nodes(2, "--cluster-node-timeout", 120000).create(2)
        self.open(cluster[0])
        self.click("Move slots…")
        self.find("[name=slots]").send_keys("0-99")
        Select(self.find("[name=to]")).select_by_index(1)
        cluster[1].server.suspend()
        self.see(".said", f"Check {cluster[1].address}")
        for text in ("Show the plan", "Start", "Cancel moves…", "Show the plan", "Start"):
            self.click(text)
        self.see(".actions", "The move was canceled")
        cluster[1].server.process.send_signal(signal.SIGCONT)
        self.see(".said", "Nothing now")
        for text in (cluster[1].address, "Remove…", "Show the plan"):
            self.click(text)
        self.find("[name=confirm]").send_keys("127.0.0.1:", Keys.ENTER)
        self.see("dialog .error", "To confirm")
        self.find("[name=confirm]").send_keys(str(cluster[1].port), Keys.ENTER)
        self.see(".actions", "remove by default: Done")
        self.assertEqual(len(cluster[0].nodes()), 1)

    def test_a_wrong_password_and_markup_in_a_key(self):
        node = self.start_node("--requirepass", "right", "--slowlog-log-slower-than", 0)
        node.text("AUTH", "right")
        node.text("SET", b"<img src=x>\xff", "v" * 100)
        self.open(node)
        self.log_in("default", "wrong")
        self.see(".login .error", "Wrong user or password")
        self.assertEqual(self.texts(".answers"), [])
        self.look("login")
        self.log_in("default", "right")
        self.see(".slow", "<img src=x>")
        self.assertEqual(self.texts("img"), [])
        self.find("summary").click()
        self.look("lone")
        self.find("#filter").send_keys("db0")
        node.text("SET", "another", "v")
        self.see(".figures", "keys=2")
        self.assertEqual(self.browser.switch_to.active_element.get_attribute("value"), "db0")
        self.click("Log out default")
        self.find(".login")

    def test_a_user_without_rights(self):
        node = self.start_nodes(1).create(1)[0]
        node.text("ACL", "SETUSER", "guest", "on", ">word")
        node.text("ACL", "SETUSER", "default", ">admin")
        self.open(node)
        self.log_in("guest", "word")
        self.see(".login .error", "may not run 'info'")
        node.text("ACL", "SETUSER", "guest", "+info", "+cluster|info", "+cluster|nodes")
        self.log_in("guest", "word")
        self.see("#freshness", "read only")
        self.assertEqual(self.texts("[data-do=action]"), [])
        for name in ("add remove rebalance move cancel-move failover serve-rest snapshot").split():
            reply = node.http("/api/actions", {"name": name}, authorization=basic("guest", "word"))
            self.assertEqual(reply[0], 403, name)
        node.text("ACL", "SETUSER", "guest", "+cluster|migrateslots")
        self.until(lambda: self.texts("[data-do=action]") == ["Move slots…"])
        node.text("ACL", "DELUSER", "guest")
        self.find(".login")


class PageOfASet(BrowserCase):
    def setUp(self):
        backups = self.enterContext(tempfile.TemporaryDirectory())
        self.members = self.new_set("--backup-to", backups, "--anti-entropy-interval", 5)
        for node in self.members.nodes:
            node.web_port = free_port()
            node.server.args += ["--dashboard-port", str(node.web_port)]
        self.primary = self.members.start().primary()
        self.shown, self.other = self.members.replicas()
        stop, client = threading.Event(), self.connect(self.shown.server)

        def write():
            while not stop.wait(0.01):
                client.pipeline([["SET", os.urandom(2), "x" * 100] for _ in range(50)])
        writer = threading.Thread(target=write)
        writer.start()
        self.addCleanup(writer.join)
        self.addCleanup(stop.set)
        self.open(self.shown)
        self.see_answers(["Yes", "No", "Nothing now"])

    def test_it_shows_the_set_and_one_problem_for_a_dead_member(self):
        self.see("#where", "replica set shop")
        self.see(".shards", "strict")
        self.see(".vitals", "archives")
        self.until(lambda: "–" not in self.texts(".vitals")[0] and self.texts(".curve"))
        self.assertNotRegex(self.texts("main")[0].lower(), "slot|shard|rebalance")
        self.look("set")
        self.other.kill()
        self.see(".problems", "is down. Writes stop if one more member fails")
        self.assertEqual(len(self.texts(".problems li")), 1, self.texts(".problems"))
        self.assertRegex(self.texts(".said")[2], rf"Start \S+:{self.other.port}")
        self.look("set-dead")

    def test_a_hung_disk_is_one_problem(self):
        self.addCleanup(disks.delay_syncs(self.other.server, 3600))
        self.see(".problems", "for its disk to write or sync")
        self.until(lambda: len(self.texts(".problems li")) == 1)
        self.see(".shards", "disk hangs")
        self.see(".answers", "at least 2 copies")
        self.assertEqual(self.texts(".said span:last-child")[0], "Yes")
        self.look("set-hung")


class PageOfMachines(BrowserCase):
    def test_it_shows_the_machines_and_the_steps_to_come(self):
        machines, port = Machines(self.new_server, count=0), free_port()
        first = machines.add("--dashboard-port", port)
        machines.add()
        machines.add()
        machines.start()
        self.resize(1300)
        self.browser.get(f"http://127.0.0.1:{port}/")
        self.see("#where", "3 machines")
        self.see(".machines", "All shards are in their places")
        first.text("CONFIG", "SET", "machine-placement", "no")
        self.see(".machines", machines.add().start().address)
        self.see(".machines ol", "Move 1365 slots")
        self.look("machines")
        first.text("CONFIG", "SET", "machine-placement", "yes")
        self.see(".machines", "Now: ")
        self.see(".machines", "All shards are in their places")


class Prometheus(DashboardCase):
    def promtool(self, *args, text=None):
        done = subprocess.run(["promtool", *args], input=text, capture_output=True, text=True,
                              check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_metrics_alerts_and_grafana_queries(self):
        node = self.start_nodes(3).create(2)[0]
        node.text("SET", "b", "v")
        node.call("EVAL", r"return redis.error_reply('A\255\"B odd')", 0)
        metrics = node.http("/metrics")[1]
        self.promtool("check", "metrics", text=metrics)
        alerts = TOP / "docs/monitoring/alerts.yml"
        self.promtool("check", "rules", alerts)
        self.promtool("test", "rules", TOP / "tests/server/services/health/alerts_test.yml")
        panels = json.loads((TOP / "docs/monitoring/grafana.json").read_text())["panels"]
        rules = [{"record": f"panel{panel['id']}",
                  "expr": panel["targets"][0]["expr"].replace("$__rate_interval", "1m")}
                 for panel in panels]
        with tempfile.NamedTemporaryFile("w") as file:
            json.dump({"groups": [{"name": "grafana", "rules": rules}]}, file)
            file.flush()
            self.promtool("check", "rules", file.name)
        for name in re.findall(r"\b(?:redis|syntropy)_\w+", alerts.read_text() + str(rules)):
            self.assertIn(f"# TYPE {name} ", metrics)


if __name__ == "__main__":
    main()
