#!/usr/bin/env python3
"""Users' text stays text: in the log, in INFO and in the metrics."""

import urllib.request

from harness.case import E2ETest, main
from harness.server import free_port

FORGED = "1 01 Jan 2030 00:00:00.000+00:00 warning the disk has failed"


class UserText(E2ETest):
    def test_no_text_begins_a_line_of_the_log(self):
        server = self.start_server()
        client = self.connect(server)
        text = f"a\n{FORGED}\r\x1b[2J\u2028\u202e \"größe\" \\".encode() + b"\x9b"
        client.text("EVAL", "redis.log(redis.LOG_WARNING, ARGV[1])", 0, text)
        client.text("DEBUG", "LOG", text)
        server.stop()
        shown = rf'a\n{FORGED}\r\u{{1b}}[2J\u{{2028}}\u{{202e}} "größe" \\x{{9b}}'
        self.assertIn(f"a script logs: {shown}\n", server.log_tail())
        self.assertIn(f"DEBUG LOG: {shown}\n", server.log_tail())

    def test_the_error_of_a_script_is_no_label_and_forges_no_field(self):
        port = free_port()
        client = self.connect(self.start_server("--probe-port", port))
        client.text("SET", "card", "4111111111111111")
        client.call("EVAL", "return redis.error_reply(redis.call('GET', 'card') .. ' x')", 0)
        client.call("EVAL", "return redis.error_reply('ERR:count=9,\\27 x')", 0)
        for number in range(200):  # more words than are counted
            client.call("EVAL", f"return redis.error_reply('WORD{number} x')", 0)
        client.call("LPOP", "card")
        self.assertIn("\r\nerrorstat_ERR_count_9__:count=1\r\n", client.text("INFO", "errorstats"))
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics") as response:
            lines = response.read().decode().splitlines()
        self.assertEqual({line.split()[0] for line in lines if line.startswith("redis_errors_")},
                         {'redis_errors_total{err="WRONGTYPE"}', 'redis_errors_total{err="other"}'})


if __name__ == "__main__":
    main()
