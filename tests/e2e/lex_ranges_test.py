#!/usr/bin/env python3
"""BYLEX on small sorted sets with any scores, beside Redis."""

import random

from harness.case import E2ETest, main
from harness.server import find_redis_server

SEED = 1


class BesideRedis(E2ETest):
    def test_mixed_scores(self):
        if not find_redis_server():
            self.skipTest("no redis-server")
        ours = self.connect(self.start_server())
        redis = self.connect(self.start_server(binary=find_redis_server()))
        draw = random.Random(SEED)
        bounds = ["-", "+", *(sign + letter for sign in "[(" for letter in "abcdefghij")]
        for _ in range(300):
            members = draw.sample("abcdefghij", draw.randint(1, 10))
            low, high = draw.choice(bounds), draw.choice(bounds)
            commands = [["DEL", "z"], *(["ZADD", "z", draw.randint(0, 2), m] for m in members),
                        ["ZRANGEBYLEX", "z", low, high], ["ZREVRANGEBYLEX", "z", high, low],
                        ["ZLEXCOUNT", "z", low, high], ["ZREMRANGEBYLEX", "z", low, high],
                        ["ZRANGE", "z", 0, -1]]
            self.assertEqual(ours.pipeline(commands), redis.pipeline(commands), commands)


if __name__ == "__main__":
    main()
