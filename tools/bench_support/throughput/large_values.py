"""tools/bench --large-values: what one command on a large value costs, also for other clients.

Each turn has a new server. While the command runs, and until the server is idle again, one other
client writes and reads a key of its own, about a thousand times a second.
"""

import contextlib
import time
from typing import Any, Callable, NamedTuple, Optional

from bench_support.shared import report
from bench_support.shared.client import Client
from bench_support.shared.generator import Load, Refused, once_each, sample_of
from bench_support.shared.load import Sample
from bench_support.shared.program import BenchError
from bench_support.shared.repeats import in_turn, median
from bench_support.shared.servers import START_TIMEOUT_S, Server
from bench_support.throughput.contenders import BUILDS, OURS, Contender, write_back
from bench_support.throughput.tables import side_by_side
from bench_support.throughput.turns import Bench
from bench_support.throughput.workloads import matches
from harness.resp import encode
from harness.server import wait_until

MIB = 1 << 20
MAX_WAIT_MS, MAX_GROWTH_MIB, MAX_QUICK_S, MAX_RECLAIM_S = 20, 64, 0.5, 60
OTHER_CLIENT = Load(("SET other {n}", "GET other"), clients=1, pipeline=1, pause_ms=1)
BUSY_SHARE = 0.2  # of a processor: more than the other client causes
END = b"the replies end here"
VALUE_BYTES = 20
KEYS_SHARE = 20  # the cases with many keys have a key for so many elements
SPREAD_FIELDS = 1100  # enough that a hash has a row for each
BITS_PER_ELEMENT = 4295  # a million elements give the highest offset that SETBIT takes
DELETING_SCRIPT = """local cursor = '0' repeat
  local page = redis.call('SCAN', cursor, 'MATCH', 'k:*', 'COUNT', 100) cursor = page[1]
  for _, key in ipairs(page[2]) do redis.call('DEL', key) end until cursor == '0'"""
Command = tuple[object, ...]


class Scene(NamedTuple):
    """One turn's server, and the size of its values."""
    bench: Bench
    server: Server
    elements: int

    def fill(self, command: str, keys: int = 1, elements: int = 0) -> None:
        self.bench.generator.run(self.server, once_each(command, keys, elements or self.elements,
                                                        VALUE_BYTES))

    def send(self, *commands: Command) -> None:
        """Sends the commands at once, and waits for their replies. Parsing a million elements would
        take longer than sending them, so only the replies' first bytes are looked at."""
        with Client(self.server.port) as client:
            client.send_raw(b"".join(encode(*one) for one in (*commands, ("ECHO", END))))
            head = tail = b""
            while not tail.endswith(END + b"\r\n"):
                data = client.socket.recv(MIB)
                if not data:
                    raise BenchError(f"{self.server.name} has ended:\n{self.server.log_tail()}")
                head, tail = head + data[:200 - len(head)], (tail + data[-100:])[-100:]
        if head.startswith(b"-") or b"\r\n-" in head:
            raise Refused(f"{self.server.name} refuses {commands[0][0]}: {head!r}")

    def expect(self, command: str, wanted: object) -> None:
        if (found := self.server.ask(*command.split())) != wanted:
            raise BenchError(f"{self.server.name} answers {command} with {found}, not {wanted}")


class Action(NamedTuple):
    """What is timed, and a command that must have a certain reply afterwards."""
    run: Callable[[], Optional[int]]  # returns its number of calls, if that is of interest
    check: str
    reply: object


def sending(scene: Scene, command: str, check: str, reply: object) -> Action:
    """`command` may be several, with semicolons."""
    commands = [tuple(one.split()) for one in command.split(";")]
    return Action(lambda: scene.send(*commands), check, reply)


def simple(fills: tuple[str, ...], command: str, check: str,
           reply: Callable[[int], object] = lambda count: count) -> Callable[[Scene], Action]:
    """A case that fills keys and sends one command. HALF is half of the elements."""
    def prepare(scene: Scene) -> Action:
        for fill in fills:
            scene.fill(fill)
        return sending(scene, command.replace("HALF", str(scene.elements // 2)), check,
                       reply(scene.elements))
    return prepare


def restore(scene: Scene) -> Action:
    scene.fill(ZSET_A)
    payload = scene.server.ask("DUMP", "a")
    return Action(lambda: scene.send(("RESTORE", "b", 0, payload)), "ZCARD b", scene.elements)


def destroy_group(scene: Scene) -> Action:
    """All entries are pending."""
    scene.fill(STREAM)
    scene.server.ask("XGROUP", "CREATE", "a", "g", 0)
    scene.fill("XREADGROUP GROUP g c COUNT 1000 STREAMS a >", elements=scene.elements // 1000 + 1)
    return sending(scene, "XGROUP DESTROY a g", "XINFO GROUPS a", [])


def rename_bitmap(scene: Scene) -> Action:
    offset = min(scene.elements * BITS_PER_ELEMENT, 1 << 32) - 1
    scene.server.ask("SETBIT", "a", offset, 1)
    return sending(scene, "RENAME a b", f"GETBIT b {offset}", 1)


def delete_small(scene: Scene) -> Action:
    """The large hash is in the same slot."""
    scene.fill("HSET {slot}large [ f:{f} {v}")
    scene.fill("HSET {slot}small [ f:{f} {v}", elements=SPREAD_FIELDS)
    return sending(scene, "DEL {slot}small", "HLEN {slot}large", scene.elements)


def delete_by_script(scene: Scene) -> Action:
    scene.fill("SET k:{k} {v}", max(1, scene.elements // KEYS_SHARE), 1)
    return Action(lambda: scene.send(("EVAL", DELETING_SCRIPT, 0)), "KEYS k:*", [])


def scan_after_deletions(scene: Scene) -> Action:
    def scan() -> int:
        calls, cursor = 0, b"0"
        with Client(scene.server.port) as client:
            while not calls or cursor != b"0":
                calls, cursor = calls + 1, client.ask("SCAN", cursor)[0]
        return calls

    for command in ("SET k:{k} {v}", "DEL k:{k}"):
        scene.fill(command, max(1, scene.elements // KEYS_SHARE), 1)
    scene.server.ask("MSET", "a", 1, "b", 1)  # the other client's key is the third
    return Action(scan, "EXISTS a b", 2)


def reclaim(scene: Scene) -> Action:
    """Deletes a value, and waits until half of the files' space is free, or the time is up."""
    def delete_and_wait() -> None:
        scene.send(("DEL", "a"))
        deadline = time.monotonic() + MAX_RECLAIM_S + 1
        while scene.server.disk_bytes() > (empty + full) / 2 and time.monotonic() < deadline:
            time.sleep(0.1)

    empty = scene.server.disk_bytes()
    scene.fill("HSET a [ f:{f} {v}")
    write_back(scene.server)
    full = scene.server.disk_bytes()
    return Action(delete_and_wait, "EXISTS a", 0)


ZSET_A, ZSET_B = "ZADD a [ {i} m:{f}", "ZADD b [ {i} m:{f}"
SET_A, SET_B = "SADD a [ m:{f}", "SADD b [ m:{f}"
STREAM = "XADD a * f {v}"
CASES: dict[str, Callable[[Scene], Action]] = {
    "rename": simple((ZSET_A, ZSET_B), "RENAME a b", "ZCARD b"),
    "multi-rename": simple((ZSET_A, ZSET_B), "MULTI; RENAME a b; EXPIRE b 9999; EXEC", "ZCARD b"),
    "copy": simple((ZSET_A,), "COPY a b", "ZCARD b"),
    "zunionstore": simple((ZSET_A, ZSET_B), "ZUNIONSTORE c 2 a b", "ZCARD c"),
    "sort-store": simple((SET_A,), "SORT a ALPHA STORE b", "LLEN b"),
    "ltrim": simple(("RPUSH a [ {v}",), "LTRIM a -10 -1", "LLEN a", lambda _: 10),
    "xtrim": simple((STREAM,), "XTRIM a MAXLEN 10", "XLEN a", lambda _: 10),
    "xadd-trim": simple((STREAM,), "XADD a MAXLEN HALF * f v", "XLEN a", lambda count: count // 2),
    "xreadgroup": simple((STREAM,), "XGROUP CREATE a g 0; XREADGROUP GROUP g c STREAMS a >",
                         "XLEN a"),
    "zremrangebyscore": simple((ZSET_A,), "ZREMRANGEBYSCORE a 10 +inf", "ZCARD a", lambda _: 10),
    "spop": simple((SET_A,), "SPOP a HALF", "SCARD a", lambda count: count - count // 2),
    "restore": restore,
    "xgroup-destroy": destroy_group,
    "rename-bitmap": rename_bitmap,
    "smembers": simple((SET_A,), "SMEMBERS a", "SCARD a"),
    "sintercard": simple((SET_A, SET_B), "SINTERCARD 2 a b", "SCARD a"),
    "multi-smembers": simple((SET_A,), "MULTI; SMEMBERS a; EXEC", "SCARD a"),
    "del": simple((ZSET_A,), "DEL a", "EXISTS a", lambda _: 0),
    "del-small": delete_small,
    "script-scan": delete_by_script,
    "scan": scan_after_deletions,
    "reclaim": reclaim,
}
MAX_SECONDS = {"rename": MAX_QUICK_S, "rename-bitmap": MAX_QUICK_S, "ltrim": MAX_QUICK_S,
               "xtrim": MAX_QUICK_S, "reclaim": MAX_RECLAIM_S}


def take_turn(bench: Bench, contender: Contender, name: str,
              attach: Callable[[Server, contextlib.ExitStack], None] = lambda *_: None) -> Sample:
    """Returns "seconds" until the reply, "readable" until the check's reply, "written" until a
    long write has ended, "longest" in ms, "growth" in MiB, and "calls". `attach` is called once
    the values are filled, and what it puts on the stack ends before the server."""
    with contender.server(bench.folder) as server, contextlib.ExitStack() as stack:
        scene = Scene(bench, server, bench.options.elements)
        action = CASES[name](scene)
        attach(server, stack)
        server.rest()
        # The other client's writes would keep the node from being quiet.
        load = OTHER_CLIENT._replace(commands=("GET other",)) if name == "reclaim" else OTHER_CLIENT
        with bench.generator.running(server, load) as other:
            wait_until(lambda: b" cmd=get " in server.ask("CLIENT", "LIST"), START_TIMEOUT_S,
                       "the other client is at work")
            before = server.reset_peak_bytes()
            began = time.monotonic()
            calls = action.run()
            seconds = time.monotonic() - began
            scene.expect(action.check, action.reply)
            readable = time.monotonic() - began
            # A copy is read before all its rows are written, and their writer may pause.
            while b"storage_pending_spools:1" in server.ask("INFO", "storage"):
                time.sleep(0.1)
            written = time.monotonic() - began
            server.rest(BUSY_SHARE)
            other.terminate()
            longest = sample_of(server, other)["longest"]
        growth = max(0, server.peak_bytes() - before) / MIB
    return {"seconds": seconds, "readable": readable, "written": written, "longest": longest,
            "growth": growth, "calls": calls}


def measure_case(bench: Bench, name: str) -> dict[str, list[Sample]]:
    """By the server's name. A peer that refuses the case has no samples."""
    samples: dict[str, list[Sample]] = {one.name: [] for one in bench.contenders}
    for repeat in range(bench.options.repeats):
        report.progress(f"{name}: round {repeat + 1} of {bench.options.repeats}")
        for contender in in_turn(bench.contenders, repeat):
            if name == "reclaim" and contender.name not in BUILDS:
                continue  # an append-only file only grows
            try:
                samples[contender.name].append(take_turn(bench, contender, name))
            except Refused as refusal:
                if contender.name in BUILDS:
                    raise
                report.progress(str(refusal))
    return samples


def row_of(name: str, samples: dict[str, list[Sample]]) -> report.Row:
    limits = {"seconds": MAX_SECONDS.get(name), "readable": MAX_SECONDS.get(name),
              "longest": MAX_WAIT_MS, "growth": MAX_GROWTH_MIB}
    cells = []
    for figure, limit in limits.items():
        cell = side_by_side((median(some, figure) if some else None for some in samples.values()),
                            ".3f" if figure in ("seconds", "readable") else ",.0f")
        is_missed = limit is not None and median(samples[OURS], figure) > limit
        cells.append(f"{cell} MISSED ({limit})" if is_missed else cell)
    if samples[OURS][0]["calls"]:
        calls = (median(some, "calls") if some else None for some in samples.values())
        cells[0] += f" in {side_by_side(calls, ',.0f')} calls"
    return [name, *cells]


def measure(bench: Bench) -> dict[str, Any]:
    """Prints the table. Returns all samples."""
    names = [name for name in CASES if matches({name}, bench.options.filter)]
    if not names:
        raise BenchError("no row is left by --filter")
    print(f"\nValues of {bench.options.elements:,} elements. Figures are medians, of "
          f"{' / '.join(one.name for one in bench.contenders)}.\n")
    report.print_table(["command", "seconds", "seconds until its key is read",
                        "longest wait of another client, ms", "growth of the process, MiB"])
    rows = {}
    for name in names:
        rows[name] = measure_case(bench, name)
        report.print_row(row_of(name, rows[name]))
    return {"large_values": rows}
