"""What the tests of sites share."""

import functools

import redis

from harness.case import E2ETest, wait_until
from harness.cluster import SETTLE_TIMEOUT_S
from harness.sites import Site, await_links, await_writes


class SitesCase(E2ETest):
    def site(self, name, *options, binary=None, **shape):
        site = Site(functools.partial(self.new_server, binary=binary), name, *options, **shape)
        self.addCleanup(site.disconnect)
        return site.start()

    def pair(self, *options):
        eu = self.site("eu", *options).create()
        us = self.site("us", *options).join(eu)
        await_links(eu, us)
        return eu, us

    def client(self, site):
        client = redis.Redis(port=site.port, decode_responses=True)
        self.addCleanup(client.close)
        return client

    def eventually(self, condition, what):
        return wait_until(condition, SETTLE_TIMEOUT_S, what)

    def part(self, one, other):
        one.do("pause", other.name)
        other.await_state(one.name, "paused")

    def unite(self, one, other):
        one.do("resume", other.name)
        await_links(one, other)
        await_writes(one, other)

    def assert_refused(self, site, words, reason, given=None):
        code, _, error = site.cli("site", *words, given=given)
        self.assertEqual(code, 2, error)
        self.assertIn(reason, error)

    def problems(self, site):
        return site.text("INFO", "problems")
