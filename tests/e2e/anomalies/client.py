"""A client of one slot. It never sends a request twice, and knows which requests may have run."""

import time

from harness.resp import Connection, ConnectionClosed

TIMEOUT_S = 1.5
PAUSE_AFTER_ERROR_S = 0.02
NOT_EXECUTED = (b"MOVED ", b"TRYAGAIN ", b"CLUSTERDOWN ", b"LOADING ", b"READONLY ", b"EXECABORT ",
                b"MASTERDOWN ")


class Refused(Exception):
    """The request has had no effect, and never will."""


class Unknown(Exception):
    """The request may have had its effect, or may have it later."""


def plain(reply):
    """A reply as text, numbers, None and lists."""
    kind, content = reply
    if kind == ":":
        return int(content)
    if isinstance(content, list):
        return [plain(element) for element in content]
    return None if content is None else content.decode()


class Client:
    """Not thread-safe. It connects from `place`, first to addresses[0]."""

    def __init__(self, place, addresses):
        self.place = place
        self.addresses = list(addresses)
        self.address = self.addresses[0]
        self.connection = None

    def close(self):
        if self.connection is not None:
            self.connection.close()
        self.connection = None

    def call(self, *command):
        return self.pipeline([command])[0]

    def script(self, source, keys, *arguments):
        return self.call("EVAL", source, len(keys), *keys, *arguments)

    def transaction(self, commands):
        """The reply of EXEC. It uses the connection of the last call, whose WATCH still holds."""
        return self.pipeline([("MULTI",), *commands, ("EXEC",)])[-1]

    def pipeline(self, commands):
        """Raises by the outcome of the last command, and has then dropped its connection."""
        try:
            if self.connection is None:
                with self.place.inside():
                    self.connection = Connection(self.address[1], TIMEOUT_S, self.address[0])
        except OSError as failure:
            self._go_on(None)
            raise Refused from failure
        try:
            replies = self.connection.pipeline(commands)
        except (OSError, ConnectionClosed) as failure:
            self._go_on(None)
            raise Unknown from failure
        errors = [content for kind, content in replies if kind == "-"]
        if not errors:
            return [plain(reply) for reply in replies]
        self._go_on(errors[0])
        last = replies[-1][1] if replies[-1][0] == "-" else b""
        if last.startswith(NOT_EXECUTED) or b"nothing was executed" in last:
            raise Refused(last)
        raise Unknown(last)

    def _go_on(self, error):
        self.close()
        if error is not None and error.startswith(b"MOVED "):
            host, _, port = error.split()[2].decode().rpartition(":")
            self.address = (host, int(port))
            return
        following = self.addresses.index(self.address) + 1
        self.address = self.addresses[following % len(self.addresses)]
        time.sleep(PAUSE_AFTER_ERROR_S)
