"""counter.py DIR INVITATION: as counter.c, with the methods of redis-py."""

import sys

import syntropy


def show_conflict(lost: syntropy.Conflict) -> None:
    if lost.is_own:
        print(f"my write of {lost.key.decode()} has lost", file=sys.stderr)


with syntropy.Node(sys.argv[1]) as node:
    node.on_conflict(show_conflict)
    node.join_site(sys.argv[2])  # only the first call does anything
    r = node.client()
    for line in map(str.strip, sys.stdin):
        if line != "sync":
            print(r.pipeline().set("{door}last", line).incr("{door}count").execute()[1], flush=True)
            continue
        try:
            node.sync(timeout=2)
        except syntropy.Error as error:
            print(error, file=sys.stderr)
        print(node.unsent().count, "keys are unsent", flush=True)
