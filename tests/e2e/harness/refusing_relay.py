"""A relay before a server that answers chosen commands with an error, and passes on the others."""

import socketserver
import threading

from harness.resp import Connection


def read_command(stream):
    """A tuple of bytes; empty at the end of the stream."""
    words = []
    for _ in range(int(stream.readline()[1:] or 0)):
        words.append(stream.read(int(stream.readline()[1:]) + 2)[:-2])
    return tuple(words)


class RefusingRelay(socketserver.ThreadingTCPServer):
    """`refuse(command)` gives the text of an error, or None."""

    daemon_threads = True

    def __init__(self, server, refuse):
        super().__init__(("127.0.0.1", 0), Session)
        self.onward_port, self.refuse = server.port, refuse
        self.port = self.server_address[1]

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.05,)).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class Session(socketserver.StreamRequestHandler):
    disable_nagle_algorithm = True

    def handle(self):
        with Connection(self.server.onward_port) as onward:
            while command := read_command(self.rfile):
                error = self.server.refuse(command)
                self.wfile.write(encode_reply(("-", error) if error else onward.call(*command)))


def encode_reply(reply):
    """Of RESP2."""
    kind, content = reply
    if content is None:
        return kind.encode() + b"-1\r\n"
    if kind == "*":
        return b"*%d\r\n" % len(content) + b"".join(map(encode_reply, content))
    length = b"%d\r\n" % len(content) if kind == "$" else b""
    return kind.encode() + length + content + b"\r\n"
