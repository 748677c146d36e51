"""The connection through which benchmarks talk to a server."""

import itertools
import time
from typing import Any, Callable, Iterable, Iterator, TypeVar

from bench_support.shared.program import BenchError
from harness.resp import Connection

TIMEOUT_S = 900
CHUNK = 5_000  # commands that are sent at once
T = TypeVar("T")


def key(number: int) -> bytes:
    """The key that redis-benchmark makes of a number."""
    return b"key:%012d" % number


def chunks(items: Iterable[T], size: int = CHUNK) -> Iterator[list[T]]:
    remaining = iter(items)
    while chunk := list(itertools.islice(remaining, size)):
        yield chunk


def value_of(reply: tuple[str, Any]) -> Any:
    """A reply as bytes, an int, None or a list of such values. An error raises BenchError."""
    kind, content = reply
    if kind == "-":
        raise BenchError(f"a command was answered by {content.decode(errors='replace')}")
    if isinstance(content, list):
        return [value_of(element) for element in content]
    return int(content) if kind == ":" else content


class Client(Connection):
    """Adds calls that return what value_of() makes of a reply. Not thread-safe."""

    def __init__(self, port: int) -> None:
        super().__init__(port, TIMEOUT_S)

    def __enter__(self) -> "Client":
        return self

    def ask(self, *command: object) -> Any:
        return value_of(self.call(*command))

    def info(self, *sections: str) -> dict[str, str]:
        lines = self.ask("INFO", *sections).decode().splitlines()
        return dict(line.split(":", 1) for line in lines if ":" in line)

    def stream(self, commands: Iterable[bytes], window: int = 4) -> Iterator[Any]:
        """Sends encoded commands, with `window` chunks in flight, and yields the replies."""
        in_flight = []
        for chunk in chunks(commands):
            self.send_raw(b"".join(chunk))
            in_flight.append(len(chunk))
            if len(in_flight) == window:
                yield from (value_of(self.read()) for _ in range(in_flight.pop(0)))
        yield from (value_of(self.read()) for _ in range(sum(in_flight)))

    def write(self, commands: Iterable[bytes], window: int = 4) -> None:
        """stream() for commands whose replies only have to be free of errors."""
        for _ in self.stream(commands, window):
            pass

    def write_steadily(self, make_command: Callable[[], bytes], pace: int, tick_s: float,
                       is_over: Callable[[float], bool]) -> None:
        """Writes `pace` commands a second. `is_over` gets the seconds that have passed."""
        begin, written = time.monotonic(), 0
        while not is_over(elapsed_s := time.monotonic() - begin):
            due = int(pace * elapsed_s) - written
            self.write(make_command() for _ in range(due))
            written += due
            time.sleep(tick_s)


def differences(primary_port: int, replica_port: int, numbers: Iterable[int]) -> list[str]:
    """Compares the counts of keys, and the values of these keys. Returns what differs."""
    with Client(primary_port) as primary, Client(replica_port) as replica:
        replica.call("READONLY")  # Redis without a cluster refuses it, and doesn't need it
        here, there = primary.ask("DBSIZE"), replica.ask("DBSIZE")
        found = [] if here == there else [f"{here} keys at the primary, {there} at the replica"]
        for chunk in chunks(("GET", key(number).decode()) for number in numbers):
            replies = zip(chunk, primary.pipeline(chunk), replica.pipeline(chunk))
            found += [f"{command[1]}: {a} and {b}" for command, a, b in replies if a != b]
    return found
