#!/usr/bin/env python3
"""The clients of a member keep their connections when a set changes its primary, and each
request happens once."""

import concurrent.futures
import os
import signal
import threading

from anomalies.client import plain
from harness.case import E2ETest, main, wait_until
from harness.quick import heavy
from harness.resp import ConnectionClosed

# The faults of a test, and the share of its connections that may close in them. A few faults on a
# busy machine prove little.
ROUNDS, MAY_CLOSE = (40, 0.1) if os.environ.get("SYNTROPY_SOAK") else (3, 0.7)


def count_up(connection, key):
    return connection.integer("INCR", key)


def count_up_in_a_transaction(connection, key):
    replies = connection.pipeline([("MULTI",), ("INCRBY", key, 3), ("DECRBY", key, 2), ("EXEC",)])
    return int(plain(replies[-1])[1])


def count_up_by_script(connection, key):
    return connection.integer("EVAL", "return redis.call('INCR', KEYS[1])", 1, key)


def count_up_under_watch(connection, key):
    while True:
        connection.text("WATCH", key)
        count = int(plain(connection.call("GET", key)) or 0) + 1
        outcome = plain(connection.pipeline([("MULTI",), ("SET", key, count), ("EXEC",)])[-1])
        if outcome == ["OK"]:
            return count
        # A member that has started since WATCH can't tell whether an absent key came and went.
        is_in_doubt = count == 1 and "it is unknown whether it has changed" in str(outcome)
        assert outcome is None or is_in_doubt, outcome


def count_up_and_push(connection, key):
    script = "local n = redis.call('INCR', KEYS[1]) redis.call('LPUSH', KEYS[2], n) return n"
    return connection.integer("EVAL", script, 2, key, "queue")


def count_up_and_publish(connection, key):
    replies = connection.pipeline([("MULTI",), ("INCR", key), ("PUBLISH", "c", "m"), ("EXEC",)])
    return int(plain(replies[-1])[0])


def pop(connection, _key):
    popped = plain(connection.call("BRPOP", "queue", 1))
    return int(popped[1]) if popped else None


STEPS = (count_up, count_up_in_a_transaction, count_up_by_script, count_up_under_watch,
         count_up_and_push, count_up_and_publish, pop)


class Resumption(E2ETest):
    def setUp(self):
        self.members = self.new_set("--io-threads", 2).start()
        self.primary = self.members.primary()
        self.entry, self.other = self.members.replicas()
        # The primary's first mark has come before this reply.
        self.entry.text("SET", "k", 1)

    def client(self):
        return self.connect(self.entry.server)

    def check_counts_through(self, fault, has_early_replies=False):
        """A closed connection leaves one count open. With early replies a failover may set a count
        back, but no count jumps."""
        steps = [step for step in STEPS if step is not pop or not has_early_replies]
        counts, closes, stop = dict.fromkeys(steps, 0), [], threading.Event()

        def connect():
            connection = self.client()
            if has_early_replies:
                connection.text("CLIENT", "WRITE-ACKS", 1)
            return connection

        def repeat(step):
            connection, unknown = None, 0
            while not stop.is_set():
                try:
                    connection = connection or connect()
                    count = step(connection, step.__name__)
                except (ConnectionClosed, ConnectionError):
                    closes.append(step.__name__)
                    connection, unknown = None, unknown + 1
                    continue
                if count is not None:
                    least = 1 if has_early_replies else counts[step] + 1
                    self.assertIn(count, range(least, counts[step] + 2 + unknown), step.__name__)
                    counts[step], unknown = count, 0

        with concurrent.futures.ThreadPoolExecutor(len(steps)) as pool:
            runs = [pool.submit(repeat, step) for step in steps]
            try:
                for _ in range(ROUNDS):
                    fault()
                    self.members.demote(self.entry)
                    before = dict(counts)
                    wait_until(lambda b=before: any(run.done() for run in runs) or all(
                        counts[step] > b[step] + 20 for step in steps), 60, "all clients go on")
            finally:
                stop.set()
            for run in runs:
                run.result()
        print(f"{sum(counts.values())} counts, {ROUNDS} faults, closed: {closes}")
        self.assertLess(len(closes), ROUNDS * len(steps) * MAY_CLOSE)

    def test_busy_clients_go_through_kills(self):
        self.check_counts_through(self.members.kill_primary_and_return)

    def test_early_replies_run_no_request_twice(self):
        self.check_counts_through(self.members.kill_primary_and_return, has_early_replies=True)

    def test_busy_clients_go_through_kills_of_a_primary_that_returns_at_once(self):
        self.check_counts_through(lambda: self.members.primary().kill())

    @heavy
    def test_busy_clients_go_through_restarts(self):
        self.check_counts_through(lambda: self.members.primary().server.stop())

    def test_a_primary_that_wakes_up_runs_no_request_again(self):
        writer, publisher = self.client(), self.client()
        self.primary.server.suspend()
        writer.send_raw(b"INCR k\r\n*2\r\n$4\r\nINCR\r\n$1")
        publisher.send("PUBLISH", "c", "no log says whether this was sent")
        self.assertEqual(publisher.expect_close(), [])
        self.assertEqual(int(plain(writer.read())), 2)
        writer.send_raw(b"\r\nk\r\n")
        self.assertEqual(int(plain(writer.read())), 3)
        os.kill(self.primary.server.pid(), signal.SIGCONT)
        self.members.start()
        self.assertEqual(self.primary.text("GET", "k"), "3")

    def test_a_client_that_connects_during_the_failover_logs_in(self):
        self.primary.server.suspend()
        client = self.client()
        replies = client.pipeline([("AUTH", "default", "any"), ("HELLO", 3),
                                   ("CLIENT", "SETNAME", "worker"), ("INCR", "k"),
                                   ("CLIENT", "GETNAME")])
        self.assertEqual([kind for kind, _ in replies[:3]], ["+", "%", "+"])
        self.assertEqual(replies[3:], [(":", b"2"), ("$", b"worker")])
        os.kill(self.primary.server.pid(), signal.SIGCONT)

    def test_a_transaction_may_publish_what_it_has_written(self):
        writer, publisher = self.client(), self.client()
        self.primary.server.suspend()
        writer.send_raw(b"MULTI\r\nINCR k\r\nPUBLISH c m\r\nEXEC\r\n")
        publisher.send_raw(b"MULTI\r\nINCR n\r\nEXEC\r\nMULTI\r\nPUBLISH c m\r\nEXEC\r\n")
        self.assertEqual(publisher.expect_close(), [])
        replies = [writer.read() for _ in range(4)]
        self.assertEqual([int(count) for count in plain(replies[-1])], [2, 0])
        os.kill(self.primary.server.pid(), signal.SIGCONT)
        self.members.start()
        self.assertEqual(self.primary.text("GET", "k"), "2")

    def test_subscribers_miss_no_message_of_the_next_primary_and_watches_go_on(self):
        nodes = (self.entry, self.other)
        listeners, watchers = ([self.connect(node.server) for node in nodes] for _ in range(2))
        listeners[0].call("SUBSCRIBE", "news")
        listeners[1].call("PSUBSCRIBE", "n*")
        for watcher in watchers:
            watcher.text("WATCH", "k")
        self.primary.kill()
        self.members.primary().text("PUBLISH", "news", "first")
        for listener, watcher in zip(listeners, watchers):
            self.assertEqual(listener.read()[1][-1][1], b"first")
            transaction = [("MULTI",), ("GET", "k"), ("EXEC",)]
            self.assertEqual(plain(watcher.pipeline(transaction)[-1]), ["1"])
        self.members.start().demote(self.members.primary())
        self.entry.text("PUBLISH", "news", "second")
        self.assertEqual([listener.read()[1][-1][1] for listener in listeners], [b"second"] * 2)


if __name__ == "__main__":
    main()
