"""A real API server of Kubernetes, at a place of a test's network. No kubelet runs."""

import json
import os
import secrets
import subprocess

from debian_root import run, wait_for


class ApiServer:
    """`folder` gets its files. etcd, kubectl, helm and Kubernetes' servers must be on the PATH."""

    def __init__(self, test, place, folder):
        self.test, self.place, self.folder = test, place, folder
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(folder)}
        token = secrets.token_hex()
        (folder / "tokens").write_text(f"{token},admin,1,system:masters\n")
        self.sh(f"""openssl genrsa -out accounts.key 2048
            kubectl config set-cluster test --server https://127.0.0.1:6443 \
                --insecure-skip-tls-verify
            kubectl config set-credentials admin --token {token}
            kubectl config set-context test --cluster test --user admin
            kubectl config use-context test""")
        self.start("etcd")
        self.start("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379",
                   "--cert-dir=certificates", f"--advertise-address={place.address}",
                   "--authorization-mode=RBAC",
                   "--token-auth-file=tokens", "--service-cluster-ip-range=10.96.0.0/24",
                   "--service-account-issuer=test", "--service-account-key-file=accounts.key",
                   "--service-account-signing-key-file=accounts.key")
        wait_for(lambda: "Active" in self.sh("kubectl get namespace default || true"),
                 "the API server")

    def start(self, *command):
        with self.place.inside():
            process = subprocess.Popen(command, cwd=self.folder, env=self.environment,
                                       stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.test.addCleanup(process.wait)
        self.test.addCleanup(process.kill)

    def start_controllers(self):
        """Those that make a StatefulSet's pods, and keep its disruption budget."""
        self.start("kube-controller-manager", "--kubeconfig=.kube/config", "--leader-elect=false",
                   "--secure-port=0", "--controllers=statefulset,disruption")

    def account(self, name, folder):
        """Fills `folder` as a kubelet does for a service account. Returns a pod's variables."""
        (folder / "token").write_text(self.sh(f"kubectl create token {name}"))
        (folder / "ca.crt").write_text((self.folder / "certificates/apiserver.crt").read_text())
        return {"KUBERNETES_SERVICE_HOST": self.place.address, "KUBERNETES_SERVICE_PORT": "6443"}

    def report(self, pod, is_ready):
        """As a kubelet does for a pod whose container runs."""
        status = {"phase": "Running", "conditions": [{"type": "Ready", "status": str(is_ready)}],
                  "containerStatuses": [{"name": "syntropy", "image": "image", "imageID": "",
                                         "ready": is_ready, "restartCount": 0,
                                         "state": {"running": {}}}]}
        self.sh(f"kubectl patch pod {pod} --subresource=status --type=merge "
                f"-p '{json.dumps({'status': status})}'")

    def sh(self, script):
        with self.place.inside():
            return run("bash", "-ec", script, cwd=self.folder, env=self.environment)

    def get(self, what):
        return json.loads(self.sh(f"kubectl get {what} -o json"))
