"""The cases of manual_test.py for the archive, the image, the chart and the Compose file."""

import base64
import functools
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from containers import Containers
from debian_root import run, wait_for
from harness import buckets, netns
from kubernetes import ApiServer
from manual_pages import TOP, example, lines
from package_support.debian_root import bootstrap

sys.path.insert(0, str(TOP / "tests/lint"))
import checks  # noqa: E402

ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount"
FILL = "redis-cli {login} EVAL \"for i = 1, 100 do redis.call('SET', i, i) end\" 0"


@functools.cache
def packages():
    """By the end of their names."""
    made = [Path(line) for kind in ("--image", "--chart")
            for line in run(TOP / "tools/package", kind).splitlines()]
    return {ending: next(path for path in made if path.name.endswith(ending))
            for ending in (".tar.gz", ".oci.tar", ".tgz")}


def dead_links(folder):
    files = {str(path.relative_to(folder)): path.read_text("utf-8") if path.suffix == ".md" else ""
             for path in folder.rglob("*") if path.is_file() and "licenses" not in path.parts}
    assert any(name.endswith("manual/README.md") for name in files), f"{folder} has no manual"
    return list(checks.links(files))


class InContainers(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.network = self.enterContext(netns.Network())
        self.places = [self.network.add(name) for name in "abc"]

    def hosts_file(self, names):
        """`names`: those of each place."""
        rows = (f"{place.address} {name}\n" for place, name in zip(self.places, names))
        (self.folder / "hosts").write_text("127.0.0.1 localhost\n" + "".join(rows))
        return self.folder / "hosts"

    def volume(self, name, user=0):
        (self.folder / name).mkdir()
        os.chown(self.folder / name, user, user)
        return self.folder / name

    def await_output(self, containers, script, wanted, folder="/"):
        wait_for(lambda: wanted in containers.attempt(["bash", "-ec", script], folder)[1], script)

    def check_restore(self, member, backups, folder):
        """The set has 100 keys. A further node gets them from its backups."""
        member.start(["bash", "-c", "exec syntropyd --port 7380 --dir restored --loglevel warning"],
                     folder)
        self.await_output(member, "syntropy status -p 7380", "healthy")
        self.await_output(member, f"syntropy restore {backups} -p 7380 --dry-run", "0: 100", folder)
        self.assertIn("restored: 100", member.sh(f"syntropy restore {backups} -p 7380", folder))


class Archive(InContainers):
    def test_no_link_is_dead(self):
        run("tar", "-xf", packages()[".tar.gz"], "-C", self.folder)
        self.assertEqual(dead_links(self.folder), [])

    def runs_a_set_on(self, release):
        root, home = self.folder / "root", self.volume("home")
        bootstrap(root, [], release)
        shutil.copy(packages()[".tar.gz"], root)
        unpack, version = lines("install", "tar -xf")
        run("chroot", root, "bash", "-ec", unpack)
        mounts = {"/mnt": home, "/var/tmp": self.volume("tmp"),
                  "/etc/hosts": self.hosts_file(f"{name}.example" for name in "abc")}
        members = [Containers(self, root, place, mounts) for place in self.places]
        self.assertIn("format", members[0].sh(version))
        members[0].sh(lines("replica-set", "scp")[0], "/mnt")
        for member, name in zip(members, "abc"):
            member.start([
                "syntropyd", "member.conf", "--backup-to", "/mnt/backups", "--loglevel", "warning"
            ], f"/mnt/certificates/{name}.example")
        own = "/mnt/certificates/a.example"
        self.await_output(members[0],
                          example("replica-set", "cluster status") + " && echo passed", "passed",
                          own)
        with self.places[0].inside():
            run("bash", "-ec",
                FILL.format(login='-p 7443 --tls --cacert ca.crt -a "$(cat password)"'),
                cwd=home / "certificates/a.example")
        self.check_restore(members[0], "backups", "/mnt")

    def test_an_older_debian(self):
        self.runs_a_set_on("bullseye")

    def test_a_newer_debian(self):
        self.runs_a_set_on("trixie")


class Image(InContainers):
    def setUp(self):
        super().setUp()
        layout, bundle = self.volume("layout"), self.folder / "bundle"
        run("tar", "-xf", packages()[".oci.tar"], "-C", layout)
        run("umoci", "unpack", "--image", f"{layout}:{run('umoci', 'list', '--layout', layout)}",
            bundle)
        self.root = bundle / "rootfs"
        self.process = json.loads((bundle / "config.json").read_text())["process"]
        self.user = self.process["user"]["uid"]
        self.assertNotEqual(self.user, 0)

    def start_member(self, place, mounts, arguments, environment=()):
        member = Containers(self, self.root, place, mounts, self.user,
                            [*self.process["env"], *environment])
        member.start([*self.process["args"], *arguments, "--loglevel", "warning"],
                     self.process["cwd"])
        return member

    def test_the_compose_file(self):
        shutil.copy(TOP / "docs/examples/compose.yaml", self.folder)
        *prepare, start = re.findall(r"^#   (.*)", (self.folder / "compose.yaml").read_text(), re.M)
        show = start.replace("docker compose up -d --wait", "docker-compose config --format json")
        project = json.loads(run("bash", "-ec", "\n".join([*prepare, show]), cwd=self.folder))
        shared = {"/etc/hosts": self.hosts_file(project["services"]),
                  "/var/tmp": self.volume("tmp", self.user),
                  "/var/lib/syntropy-backups": self.volume("backups", self.user)}
        members = []
        for place, (name, service) in zip(self.places, project["services"].items()):
            mounts = {
                secret["target"]: project["secrets"][secret["source"]]["file"]
                for secret in service["secrets"]
            }
            mounts[service["volumes"][0]["target"]] = self.volume(name, self.user)
            members.append(
                self.start_member(place, {
                    **shared,
                    **mounts
                }, [*service["command"], "--backup-to", "/var/lib/syntropy-backups"]))
        for member in members:
            wait_for(lambda: member.attempt(service["healthcheck"]["test"][1:])[0] == 0,
                     "the health check")
        members[0].sh(FILL.format(login='-e -h b -a "$(cat /run/secrets/password)"'))
        members[0].sh("test -s /etc/ssl/certs/ca-certificates.crt")
        self.check_restore(members[0], "/var/lib/syntropy-backups", "/var/lib/syntropy")

    def mount_of(self, api, pod, volume):
        """As a kubelet makes it, with the pod's fsGroup. None stands for the claim."""
        folder = self.folder / f"{pod}-{volume['name'] if volume else 'claim'}"
        folder.mkdir(exist_ok=True)
        os.chown(folder, 0, self.user)
        folder.chmod(0o2775)
        if volume and "secret" in volume:
            for key, value in api.get(f"secret {volume['secret']['secretName']}")["data"].items():
                (folder / key).write_bytes(base64.b64decode(value))
                (folder / key).chmod(volume["secret"]["defaultMode"])
        return folder

    def container_of(self, api, pod, template, container, place):
        """As a kubelet makes it for a pod on a node of the same name. Also gives its command."""
        volumes = {volume["name"]: volume for volume in template.get("volumes", ())}
        mounts = {mount["mountPath"]: self.mount_of(api, pod, volumes.get(mount["name"]))
                  for mount in container.get("volumeMounts", ())}
        mounts["/etc/hosts"] = self.hosts_file(f"shop-{number}.shop-members.default.svc shop"
                                               for number in range(len(self.places)))
        variables = {name: base64.b64decode(value).decode()
                     for source in container.get("envFrom", ()) for name, value
                     in api.get(f"secret {source['secretRef']['name']}")["data"].items()}
        for variable in container["env"]:
            field = variable.get("valueFrom", {}).get("fieldRef", {}).get("fieldPath", "")
            variables[variable["name"]] = variable.get("value", "" if "labels" in field else pod)
        if container["name"] != "syntropy":
            account = mounts.setdefault(ACCOUNT, self.mount_of(api, pod, {"name": "account"}))
            variables |= api.account(template["serviceAccountName"], account)
        words = [*container.get("command", self.process["args"]), *container.get("args", ())]
        command = [re.sub(r"\$\((\w+)\)", lambda name: variables.get(name[1], name[0]), word)
                   for word in words]
        environment = [*self.process["env"], *map("=".join, variables.items())]
        return Containers(self, self.root, place, mounts, self.user, environment), command

    def prepare_pod(self, api, number):
        """Runs its init containers, on a node in a zone of its own. Returns as container_of()."""
        pod, place = f"shop-{number}", self.places[number]
        node = {"apiVersion": "v1", "kind": "Node", "metadata": {
            "name": pod, "labels": {"topology.kubernetes.io/zone": f"zone-{number}"}}}
        api.sh(f"echo '{json.dumps(node)}' | kubectl apply -f -")
        template = api.get("statefulset shop")["spec"]["template"]["spec"]
        for container in template.get("initContainers", ()):
            init, command = self.container_of(api, pod, template, container, place)
            self.assertEqual(init.attempt(command), (0, ""))
        return self.container_of(api, pod, template, template["containers"][0], place)

    def start_pods(self, api, first=0):
        """Runs the StatefulSet that the API server has, from the pod with the number `first`."""
        pods = []
        for number in range(first, len(self.places)):
            pod, command = self.prepare_pod(api, number)
            pod.start([*command, "--loglevel", "warning"], self.process["cwd"])
            pods.append(pod)
        return api.get("statefulset shop")["spec"]["template"]["spec"]["containers"][0], pods

    def install_plain_chart(self):
        api = ApiServer(self, self.network.add("api"), self.volume("api"))
        shutil.copy(packages()[".tgz"], api.folder)
        api.sh(example("kubernetes", "--from-literal"))
        return api

    def install_chart(self):
        place = self.network.add("api")
        api = ApiServer(self, place, self.volume("api"))
        with place.inside():
            bucket = buckets.MemoryBucket(self, address=place.address)
        variables = {
            **buckets.CREDENTIALS, "AWS_ENDPOINT_URL": f"http://{place.address}:{bucket.port}"
        }
        shutil.copy(packages()[".tgz"], api.folder)
        api.sh("kubectl label namespace default pod-security.kubernetes.io/warn=restricted")
        self.assertNotIn("PodSecurity",
                         api.sh("exec 2>&1\n" + example("kubernetes", "--from-literal")))
        certificates = re.search(r"`(syntropy certificates .*?)`",
                                 (TOP / "docs/kubernetes.md").read_text())[1]
        Containers(self, self.root, place, {
            "/mnt": api.folder
        }).sh(certificates.replace("NAMESPACE", "default"), "/mnt")
        literals = " ".join(f"'--from-literal={name}={value}'" for name, value in variables.items())
        api.sh(f"""helm lint --strict *.tgz --set image.repository=image,metrics.podMonitor=true
            kubectl create secret generic tls --from-file=tls.crt=certificates/shop/node.crt \
                --from-file=tls.key=certificates/shop/node.key --from-file=certificates/shop/ca.crt
            kubectl create secret generic bucket {literals}
            kubectl create secret generic key --from-literal=key=$(openssl rand -hex 32)
            helm upgrade shop *.tgz --reuse-values --set tls.secretName=tls,zones.required=true \
                --set backup.to=s3://shop/db,backup.secretName=bucket \
                --set backup.encryptionSecretName=key \
                --set-json options.maxclients=2000,options.max-stored-bytes=10000000000""")
        return api

    def test_the_chart(self):
        api = self.install_chart()
        self.assertEqual(api.get("poddisruptionbudget shop")["spec"]["maxUnavailable"], 1)
        container, pods = self.start_pods(api)
        ports = {port["name"]: port["containerPort"] for port in container["ports"]}
        for probe in (container[name]["httpGet"] for name in ("livenessProbe", "readinessProbe")):
            for place in self.places:
                url = f"http://{place.address}:{ports[probe['port']]}{probe['path']}"
                wait_for(lambda: "passed" in api.sh(f"curl -sf {url} && echo passed || true"), url)
        self.assertIn("syntropy_healthy 1",
                      api.sh(f"curl -sf {self.places[0].address}:{ports['probes']}/metrics"))
        login = "-h shop --tls --cacert /run/syntropy/tls/ca.crt -a change-me"
        pods[1].sh(FILL.format(login=f"-e {login}"))
        self.assertIn("10000000000", pods[1].sh(f"redis-cli {login} CONFIG GET max-stored-bytes"))
        own = "-p 7379 --tls --cacert /run/syntropy/tls/ca.crt -a change-me"
        self.assertIn("zone-1", pods[1].sh(f"redis-cli {own} CONFIG GET availability-zone"))
        self.check_restore(pods[0], "s3://shop/db --encryption-key-file /run/syntropy/backup/key",
                           "/var/tmp")

    def test_the_chart_finds_a_store_in_the_volume_itself(self):
        api = self.install_plain_chart()
        seeds = ",".join(f"shop-{number}.shop-members.default.svc" for number in range(3))
        pods = [self.prepare_pod(api, number)[0] for number in range(3)]
        servers = [pod.start([*self.process["args"], "--replica-set", "shop", "--seeds", seeds,
                              "--cluster-secret-file", "/run/syntropy/secrets/cluster-secret",
                              "--requirepass", "change-me", "--loglevel", "warning"])
                   for pod in pods]
        self.await_output(pods[0], FILL.format(login="-e -p 7379 -a change-me") + "; echo filled",
                          "filled")
        for pod, server in zip(pods, servers):
            pod.sh("redis-cli -p 7379 -a change-me SHUTDOWN")
            server.wait(120)
        stray = pods[2].mounts["/var/lib/syntropy"] / "data"
        stray.mkdir()
        (stray / "CURRENT").touch()
        pod, command = self.prepare_pod(api, 2)
        code, output = pod.attempt(command)
        self.assertEqual((code, "two stores" in output), (1, True), output)
        shutil.rmtree(stray)
        self.start_pods(api)
        self.await_output(pods[0], "redis-cli -h shop -a change-me DBSIZE", "100")

    def test_an_update_restarts_no_member_while_another_is_down(self):
        api = self.install_plain_chart()
        api.start_controllers()

        def uids():
            return [pod["metadata"]["uid"] for pod in api.get("pods")["items"]]

        def await_restart(number):
            """Then only that pod is new, and the Job waits for it."""
            self.assertIn(f"evict shop-{number} ", job.stdout.readline())
            self.assertEqual(job.stdout.readline(), f"wait not ready: shop-{number}\n")
            wait_for(lambda: len(uids()) == 3, "the new pod")
            self.assertEqual({index for index, uid in enumerate(uids()) if uid != seen[index]},
                             {number})
            seen[:] = uids()
            api.report(f"shop-{number}", is_ready=True)

        wait_for(lambda: len(uids()) == 3, "the pods")
        seen = uids()
        for number in range(3):
            api.report(f"shop-{number}", is_ready=number != 0)
        api.sh(example("kubernetes", "--wait-for-jobs").replace("--wait --wait-for-jobs", ""))
        wait_for(lambda: api.get("statefulset shop")["status"]["observedGeneration"] == 2,
                 "the new template")
        self.assertEqual(uids(), seen)
        (template,) = (job["spec"]["template"]["spec"] for job in api.get("jobs")["items"])
        pod, command = self.container_of(api, "update", template, template["containers"][0],
                                         self.places[0])
        job = pod.start(command, stdout=subprocess.PIPE)
        self.addCleanup(job.stdout.close)
        for number in (0, 2, 1):
            await_restart(number)
        self.assertEqual((job.stdout.read(), job.wait(120)), ("finish\n", 0))

    def test_the_chart_of_machines_grows(self):
        api = self.install_plain_chart()
        become, grow = lines("kubernetes", "machines=true")
        api.sh(become)
        self.assertIn("can't use backup.to", api.sh(f"{become},backup.to=s3://a/b 2>&1 || true"))
        _, (pod, *_) = self.start_pods(api)
        plan = "syntropy cluster plan -a change-me | grep -c 'primaries: 1, copies: 3'"
        self.await_output(pod, plan, "3")
        pod.sh("seq -f 'SET %g 1' 100 | redis-cli -e -h shop -a change-me")
        before = api.get("statefulset shop")["spec"]["template"]
        api.sh(grow)
        self.assertEqual(api.get("statefulset shop")["spec"]["template"], before)
        self.places.append(self.network.add("d"))
        self.start_pods(api, first=3)
        self.await_output(pod, plan, "4")
        self.assertIn("100", pod.sh("redis-cli -h shop -a change-me DBSIZE"))


class Workflows(unittest.TestCase):
    def test_actionlint_accepts_them(self):
        self.assertEqual(run("actionlint", cwd=TOP), "")
