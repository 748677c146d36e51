#!/usr/bin/env python3
"""The JSON tests of redis-py, fakeredis and node-redis, on a node and through a set's member.

They come from the source packages of Debian 13, which apt fetches. tools/test --applications
installs what they need, and runs this.
"""

import glob
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

from harness.case import E2ETest, main

FOLDER = tempfile.mkdtemp(prefix="syntropy-e2e-")
# It takes the place of node-redis' own, which starts a container.
NODE_TEST_UTILS = """
import * as test from 'node:test';
import { createClient } from '@redis/client';
import json from '.';
Object.assign(globalThis, { describe: test.describe, it: test.it });
export const GLOBAL = { SERVERS: {} };
export default {
  testWithClient: (name, run) => test.it(name, async () => {
    const client = createClient({ socket: { port: +process.env.PORT }, modules: { json } });
    await client.connect();
    await client.flushAll();
    await run(client).finally(() => client.disconnect());
  }),
};
"""


def run(*command, cwd=FOLDER, **environment):
    done = subprocess.run(command, cwd=cwd, env={**os.environ, **environment}, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    assert done.returncode == 0, done.stdout[-6000:]
    return done.stdout


def source(package):
    return next(path for path in glob.glob(f"{FOLDER}/{package}-*") if os.path.isdir(path))


def write(path, text):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w") as file:
        file.write(text)


def setUpModule():
    unittest.addModuleCleanup(shutil.rmtree, FOLDER)
    mirror = run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").split()[0]
    write(f"{FOLDER}/apt/sources.list", "deb-src [signed-by=/usr/share/keyrings/"
          f"debian-archive-keyring.gpg] {mirror} trixie main\n")
    os.makedirs(f"{FOLDER}/apt/lists/partial")
    apt = ["apt-get", "-q"] + [f"-oDir::{name}={FOLDER}/apt/{path}" for name, path in (
        ("Etc::SourceList", "sources.list"), ("Etc::SourceParts", "none"),
        ("State::Lists", "lists"), ("Cache", ""))]
    run(*apt, "update")
    run(*apt, "source", "python-redis", "python-fakeredis", "jsonpath-ng", "node-redis")
    write(f"{FOLDER}/fakeredis.dist-info/METADATA", "Name: fakeredis\nVersion: 2\n")
    shutil.copytree(source("node-redis") + "/packages/json/lib", f"{FOLDER}/node/lib")
    write(f"{FOLDER}/node/lib/test-utils.ts", NODE_TEST_UTILS)
    run("npm", "install", "--prefix", "node", "tsx@4", "@redis/client@1.4.2")


class Suites(E2ETest):
    def pytest(self, folder, *arguments):
        output = run(sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", "-o",
                     "addopts=", "-o", "filterwarnings=", *arguments, cwd=folder,
                     PYTHONPATH=f"{source('python-redis')}:{source('jsonpath-ng')}:{FOLDER}")
        self.assertIn(" passed", output)
        return output.splitlines()[-1]

    def run_suites(self, port):
        url = f"redis://127.0.0.1:{port}/0"
        for protocol in "23":
            print(f"redis-py, RESP{protocol}:", self.pytest(
                source("python-redis"), "tests/test_json.py", "--redis-url", url,
                "--redis-mod-url", url, "--protocol", protocol))
        run("sed", "-i", "-E", f"s/port=[0-9]+/port={port}/", "test/conftest.py",
            cwd=source("python-fakeredis"))
        print("fakeredis:", self.pytest(source("python-fakeredis"), "test/test_json", "-m", "real"))
        output = run("node", "--import", "tsx", "--import", "./lib/test-utils.ts", "--test",
                     "--test-concurrency=1", "--test-reporter=spec",
                     *glob.glob(f"{FOLDER}/node/lib/commands/*.spec.ts"), cwd=f"{FOLDER}/node",
                     PORT=str(port))
        print("node-redis:", re.search(r"pass [1-9]\d*", output)[0])

    def test_on_a_node(self):
        self.run_suites(self.start_server().port)

    def test_through_a_member_of_a_set(self):
        self.run_suites(self.new_set().start().replicas()[0].port)


if __name__ == "__main__":
    main()
