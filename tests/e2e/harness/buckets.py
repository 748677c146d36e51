"""S3 services for tests: a small one in memory, seaweedfs, and a proxy that breaks connections."""

import base64
import contextlib
import hashlib
import http.server
import json
import pathlib
import random
import select
import socket
import socketserver
import subprocess
import threading
import time
import urllib.parse

from harness.peers import peer_binary
from harness.server import free_port, wait_until

BUCKET = "shop"
CREDENTIALS = {"AWS_ACCESS_KEY_ID": "tester", "AWS_SECRET_ACCESS_KEY": "not-a-secret",
               "no_proxy": "*"}


def serve(test, server):
    server.daemon_threads = True
    threading.Thread(target=server.serve_forever, daemon=True).start()
    test.addCleanup(server.server_close)
    test.addCleanup(server.shutdown)
    return server.server_address[1]


def failure(status, code):
    return status, f"<Error><Code>{code}</Code></Error>".encode()


def etag_of(data):
    return f'"{hashlib.md5(data).hexdigest()}"'


class MemoryBucket(http.server.ThreadingHTTPServer):
    """Lists two objects a page, and is busy at every eleventh request. Every thirteenth reply ends
    within its headers. As a bucket with Object Lock, it takes no object without a checksum. It
    checks no signature.

    `conditions`: what it does with If-Match and If-None-Match: "kept", "ignored" or "refused".
    `latency_s`: a request and its reply are each under way for up to so long.
    `before(method, key)` is called for each request. It may wait, or return a reply to send."""

    def __init__(self, test, conditions="kept", latency_s=0, address="127.0.0.1"):
        super().__init__((address, 0), BucketRequest)
        self.conditions, self.latency_s, self.before = conditions, latency_s, lambda *_: None
        self.objects, self.uploads, self.requests = {}, [], 0  # an upload is a key and a size
        self.lock = threading.Lock()
        self.port = serve(test, self)

    def handle_error(self, *_):
        pass


class BucketRequest(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def listing(self, query):
        prefix, after = query.get("prefix", ""), query.get("continuation-token", "")
        keys = [key for key in sorted(self.server.objects) if key.startswith(prefix) and key > after
                and not ("delimiter" in query and "/" in key[len(prefix):])]
        items = "".join(f"<Contents><Key>{key}</Key>"
                        f"<Size>{len(self.server.objects[key])}</Size></Contents>"
                        for key in keys[:2])
        if keys[2:]:
            items += "<IsTruncated>true</IsTruncated>"
            items += f"<NextContinuationToken>{keys[1]}</NextContinuationToken>"
        return f"<ListBucketResult>{items}</ListBucketResult>".encode()

    def failed_condition(self, stored):
        wanted, unwanted = self.headers["If-Match"], self.headers["If-None-Match"]
        if not (wanted or unwanted) or self.server.conditions == "ignored":
            return None
        if self.server.conditions == "refused":
            return failure(501, "NotImplemented")
        if wanted and stored is None:
            return failure(404, "NoSuchKey")
        if stored is not None and wanted != etag_of(stored):
            return failure(412, "PreconditionFailed")
        return None

    def outcome(self, key, query, body):
        objects = self.server.objects
        if f"Credential={CREDENTIALS['AWS_ACCESS_KEY_ID']}/" not in self.headers["Authorization"]:
            return failure(403, "InvalidAccessKeyId")
        is_whole = hashlib.sha256(body).hexdigest() == self.headers["x-amz-content-sha256"]
        if self.server.requests % 11 == 0 or not is_whole:
            return failure(503, "SlowDown")
        if refusal := self.failed_condition(objects.get(key)):
            return refusal
        if self.command == "PUT":
            if self.headers["Content-MD5"] != base64.b64encode(hashlib.md5(body).digest()).decode():
                return failure(400, "InvalidRequest")
            objects[key] = body
            self.server.uploads.append((key, len(body)))
        elif self.command == "DELETE":
            objects.pop(key, None)
        elif not key:
            return 200, self.listing(dict(urllib.parse.parse_qsl(query)))
        elif key not in objects:
            return failure(404, "NoSuchKey")
        elif "Range" in self.headers:
            first, last = map(int, self.headers["Range"][6:].split("-"))
            return 206, objects[key][first:last + 1]
        else:
            return 200, objects[key], {"ETag": etag_of(objects[key])}
        return 200, b""

    def answer(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        url = urllib.parse.urlsplit(self.path)
        key = urllib.parse.unquote(url.path)[len(BUCKET) + 2:]
        time.sleep(random.uniform(0, self.server.latency_s))
        reply = self.server.before(self.command, key)
        with self.server.lock:
            self.server.requests += 1
            breaks = self.server.requests % 13 == 0
            status, content, *headers = reply or self.outcome(key, url.query, body)
        time.sleep(random.uniform(0, self.server.latency_s))
        self.send_response(status)
        if breaks:
            self.close_connection = True
            self.flush_headers()
            return
        for name, value in dict(*headers, **{"Content-Length": len(content)}).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_PUT = do_DELETE = answer


def start_seaweedfs(test, folder):
    """Its port. The bucket has more objects before the backups than one page of a listing holds."""
    identities = pathlib.Path(folder, "identities.json")
    access, secret, _ = CREDENTIALS.values()
    identities.write_text(json.dumps({"identities": [{
        "name": access, "actions": ["Admin"],
        "credentials": [{"accessKey": access, "secretKey": secret}]}]}))
    ports = {f"{part}.port{kind}": free_port() for part in ("master", "volume", "filer", "s3")
             for kind in ("", ".grpc")}
    weed = subprocess.Popen(
        [peer_binary("seaweedfs"), "server", "-ip=127.0.0.1", "-ip.bind=127.0.0.1",
         f"-dir={folder}", "-s3",
         f"-s3.config={identities}", "-s3.port.iceberg=0", "-master.telemetry=false",
         "-master.volumeSizeLimitMB=64", *(f"-{name}={port}" for name, port in ports.items())],
        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, cwd=folder)
    test.addCleanup(weed.wait)
    test.addCleanup(weed.kill)

    def put(path):
        return subprocess.run(
            ["curl", "-sf", "--noproxy", "*", "-X", "PUT",
             "--aws-sigv4", "aws:amz:us-east-1:s3", "--user",
             f"{access}:{secret}", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD",
             f"http://127.0.0.1:{ports['s3.port']}/{BUCKET}{path}"],
            capture_output=True).returncode == 0
    wait_until(lambda: put(""), 60, "seaweedfs makes a bucket")
    test.assertTrue(put("/db/a[1-1010]"))
    return ports["s3.port"]


def start_breaking_proxy(test, port):
    """Its port. It closes every other connection after 40 kB."""
    class Relay(socketserver.BaseRequestHandler):
        def handle(self):
            server.connections += 1
            left = 40_000 if server.connections % 2 else 400_000_000
            with (socket.create_connection(("127.0.0.1", port)) as service,
                  contextlib.suppress(OSError)):
                peers = {self.request: service, service: self.request}
                for peer in peers:
                    peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                while left > 0:
                    sender = select.select(list(peers), [], [])[0][0]
                    data = sender.recv(min(left, 65536))
                    peers[sender].sendall(data)
                    left = left - len(data) if data else 0

    server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Relay)
    server.connections = 0
    return serve(test, server)
