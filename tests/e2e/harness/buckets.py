"""S3 services for tests: a small one in memory, seaweedfs, and a proxy that breaks connections."""

import contextlib
import hashlib
import http.server
import json
import pathlib
import select
import socket
import socketserver
import subprocess
import threading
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


class MemoryBucket(http.server.BaseHTTPRequestHandler):
    """Lists two objects a page, and is busy at every eleventh request. Every thirteenth reply ends
    within its headers. It checks no signature."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def reply(self, status, body=b""):
        self.send_response(status)
        if self.server.requests % 13 == 0:
            self.close_connection = True
            self.flush_headers()
            return
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)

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

    def answer(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        url, objects = urllib.parse.urlsplit(self.path), self.server.objects
        key = urllib.parse.unquote(url.path)[len(BUCKET) + 2:]
        self.server.requests += 1
        if f"Credential={CREDENTIALS['AWS_ACCESS_KEY_ID']}/" not in self.headers["Authorization"]:
            return self.reply(403, b"<Error><Code>InvalidAccessKeyId</Code></Error>")
        is_whole = hashlib.sha256(body).hexdigest() == self.headers["x-amz-content-sha256"]
        if self.server.requests % 11 == 0 or not is_whole:
            return self.reply(503, b"<Error><Code>SlowDown</Code></Error>")
        if self.command == "PUT":
            objects[key] = body
        elif self.command == "DELETE":
            objects.pop(key, None)
        elif not key:
            return self.reply(200, self.listing(dict(urllib.parse.parse_qsl(url.query))))
        elif key not in objects:
            return self.reply(404, b"<Error><Code>NoSuchKey</Code></Error>")
        elif "Range" in self.headers:
            first, last = map(int, self.headers["Range"][6:].split("-"))
            return self.reply(206, objects[key][first:last + 1])
        else:
            return self.reply(200, objects[key])
        return self.reply(200)

    do_GET = do_PUT = do_DELETE = answer


def start_memory_bucket(test):
    """Its port, and its objects by key."""
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), MemoryBucket)
    server.objects, server.requests, server.handle_error = {}, 0, lambda *_: None
    return serve(test, server), server.objects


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
