"""A certificate for 127.0.0.1 that is its own authority."""

import os
import ssl
import subprocess


class Certificate:
    def __init__(self, folder, name="node"):
        self.cert, self.key = (os.path.join(folder, name + end) for end in (".crt", ".key"))
        self.server_options = ["--tls-cert-file", self.cert, "--tls-key-file", self.key,
                               "--tls-ca-cert-file", self.cert]
        self.client_options = ["--tls", "--cacert", self.cert, "--cert", self.cert,
                               "--key", self.key]
        self.renew()

    def renew(self):
        subprocess.run([*"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256".split(),
                        *"-nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1".split(),
                        "-keyout", self.key, "-out", self.cert], check=True, capture_output=True)

    def context(self, shown=None):
        """Of a client that trusts this one, and shows that one."""
        context = ssl.create_default_context(cafile=self.cert)
        if shown:
            context.load_cert_chain(shown.cert, shown.key)
        return context
