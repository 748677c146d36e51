"""Starts the servers that tools/bench compares, each in a directory of its own."""

import os
import shutil
import socket
import subprocess
import tempfile
import time

START_TIMEOUT_S = 120
POLL_INTERVAL_S = 0.002
REST_TIMEOUT_S = 300
REST_PROBE_S = 0.3
REST_SHARE = 0.05  # of a processor: what an idle server takes at most
PRELOAD_CHUNK = 20_000
SCRIPT = b"redis.call('GET', KEYS[1]); return redis.call('SET', KEYS[1], ARGV[1])"
PAYLOAD_CHARACTERS = bytes(range(48, 112))


class BenchError(Exception):
    """A measurement could not be taken."""


class Server:
    """One server process on 127.0.0.1. Not thread-safe."""

    def __init__(self, name, binary, parent_directory, policy, extra=()):
        """`extra`: further command line options. The data goes below `parent_directory`."""
        self.name = name
        self.binary = binary
        self.home = tempfile.mkdtemp(prefix=f"bench-{name}-", dir=parent_directory)
        self.arguments = ["--appendfsync", policy, *extra]
        if name == "redis":
            # No rewriting of the log in the middle of a measurement: to Redis' advantage.
            self.arguments += ["--appendonly", "yes", "--save", "",
                               "--auto-aof-rewrite-percentage", "0"]
        self.port = None
        self.process = None
        self.launcher = []  # stands before the command

    def start(self):
        """Starts it; the seconds until it answered PING."""
        with socket.socket() as probe:
            probe.bind(("127.0.0.1", 0))
            self.port = probe.getsockname()[1]
        with open(os.path.join(self.home, "log"), "ab") as log:
            try:
                self.process = subprocess.Popen(
                    [*self.launcher, self.binary, "--port", str(self.port), "--dir", self.home,
                     *self.arguments],
                    stdout=log, stderr=log, stdin=subprocess.DEVNULL)
            except OSError as error:
                raise BenchError(f"{self.binary} can't be started: {error.strerror}") from error
        begin = time.monotonic()
        while time.monotonic() - begin < START_TIMEOUT_S:
            if self.process.poll() is not None:
                break
            if self.answers():
                return time.monotonic() - begin
            time.sleep(POLL_INTERVAL_S)
        with open(os.path.join(self.home, "log"), encoding="utf-8", errors="replace") as log:
            raise BenchError(f"{self.binary} did not start:\n{log.read()[-3000:]}")

    def answers(self):
        try:
            with socket.create_connection(("127.0.0.1", self.port), timeout=1) as probe:
                probe.sendall(b"PING\r\n")
                return probe.recv(16).startswith(b"+PONG")
        except OSError:
            return False

    def call(self, *arguments):
        """A command through redis-cli; its output."""
        return subprocess.run(["redis-cli", "-p", str(self.port), *map(str, arguments)],
                              capture_output=True, text=True, check=True).stdout.strip()

    def cpu_seconds(self):
        """{thread name: processor time that its threads have had}."""
        spent = {}
        tasks = f"/proc/{self.process.pid}/task"
        for task in os.listdir(tasks):
            try:
                with open(f"{tasks}/{task}/comm", encoding="utf-8") as file:
                    name = file.read().strip()
                with open(f"{tasks}/{task}/schedstat", encoding="ascii") as file:
                    nanoseconds = int(file.read().split()[0])
            except OSError:  # it has ended
                continue
            spent[name] = spent.get(name, 0.0) + nanoseconds / 1e9
        return spent

    def rest(self):
        """Waits until it has done what it put off, like flushing and compacting."""
        begin = time.monotonic()
        spent = sum(self.cpu_seconds().values())
        while time.monotonic() - begin < REST_TIMEOUT_S:
            time.sleep(REST_PROBE_S)
            before, spent = spent, sum(self.cpu_seconds().values())
            if spent - before < REST_SHARE * REST_PROBE_S:
                return
        raise BenchError(f"{self.name} was still busy {REST_TIMEOUT_S} s after the last request")

    def resident_bytes(self):
        with open(f"/proc/{self.process.pid}/status", encoding="ascii") as status:
            for line in status:
                if line.startswith("VmRSS:"):
                    return int(line.split()[1]) * 1024
        raise BenchError("no VmRSS")

    def stop(self, kill=False):
        if self.process is not None:
            (self.process.kill if kill else self.process.terminate)()
            self.process.wait()
            self.process = None

    def remove(self):
        """Ends it and removes its data."""
        self.stop(kill=True)
        shutil.rmtree(self.home, ignore_errors=True)

    def pipe(self, chunks):
        """Sends `chunks` (an iterable of bytes) through redis-cli --pipe; errors end the bench."""
        pipe = subprocess.Popen(["redis-cli", "-p", str(self.port), "--pipe"],
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        for chunk in chunks:
            pipe.stdin.write(chunk)
        output = pipe.communicate()[0].decode()
        if pipe.returncode != 0 or "errors: 0" not in output:
            raise BenchError(f"load of {self.name}: {output}")

    def preload(self, keys, value_bytes):
        """Sets the keys that redis-benchmark -r `keys` draws from, every one."""
        value = payload(value_bytes)
        tail = b"\r\n$%d\r\n%s\r\n" % (len(value), value)
        self.pipe(
            b"".join(b"*3\r\n$3\r\nSET\r\n$16\r\nkey:%012d%s" % (number, tail)
                     for number in range(begin, min(keys, begin + PRELOAD_CHUNK)))
            for begin in range(0, keys, PRELOAD_CHUNK))
        stored = int(self.call("DBSIZE"))
        if stored != keys:
            raise BenchError(f"preload of {self.name}: {stored} keys instead of {keys}")

    def preload_ordered(self, small: int, large: int) -> None:
        """Makes `small` sorted sets of ten members, one of `large`, a queue that long, a list of a
        thousand, and loads SCRIPT."""
        ten = b" ".join(b"%d member%d" % (i, i) for i in range(10))
        self.pipe(b"ZADD scores:%012d %s\r\n" % (number, ten) for number in range(small))
        self.pipe(b"ZADD ranking %s\r\n" % b" ".join(b"%d %012d" % (i, i) for i in range(at, at + 1000))
                  for at in range(0, large, 1000))
        self.pipe(b"RPUSH %s%s\r\n" % (key, b" 0123456789ab" * 1000)
                  for key in [b"list"] + [b"queue"] * (large // 1000))
        self.pipe([b'SCRIPT LOAD "%s"\r\n' % SCRIPT])

    def preload_collections(self, keys):
        """Makes so many hashes and sets of ten elements."""
        fields = b"".join(b"$6\r\nfield%d\r\n$10\r\n0123456789\r\n" % i for i in range(10))
        self.pipe(
            b"".join(b"*22\r\n$4\r\nHSET\r\n$17\r\nhash:%012d\r\n%s" % (number, fields)
                     for number in range(begin, min(keys, begin + PRELOAD_CHUNK)))
            for begin in range(0, keys, PRELOAD_CHUNK))
        self.preload_sets(keys)

    def preload_sets(self, keys: int) -> None:
        """Makes so many sets of ten elements, whatever they have grown to."""
        members = b" ".join(b"member%d" % i for i in range(10))
        self.pipe(b"DEL set:%012d\r\nSADD set:%012d %s\r\n" % (number, number, members)
                  for number in range(keys))


def payload(size):
    """Text of 64 different characters, as compressible as redis-benchmark's own."""
    state, data = 1234, bytearray()
    for _ in range(size):
        state = (state * 6364136223846793005 + 1442695040888963407) & (2**64 - 1)
        data.append(PAYLOAD_CHARACTERS[state >> 58])
    return bytes(data)
