"""The rows of the table. Each does one fault to a Scene, times the pause of the writes, and checks
what probes and problems say meanwhile. Scene.end() then heals all and checks the data."""

import collections
import contextlib
import functools
import os
import shutil
import signal
import time

from faults import disks
from faults.groups import ask, connect, get, info, probe, read_own_copy, run_tool
from faults.scene import eventually
from faults.writers import PREFIX, TAG, keys_of
from harness.cluster import NODE_TIMEOUT_MS
from harness.resp import is_error

MIB = 1 << 20
HANG_S = 3600
SLOW_SYNC_S = 1.5
SLOW_COMMIT_S = 0.02
ALL_SLOW_WRITES = 10  # one after the other, so the fault lasts for 15 s or more
WRITES_WITHOUT_THIRD = 200  # of two keys each
# For so long, members that must not elect get the chance to.
CHANCE_TO_ELECT_S = 2 * NODE_TIMEOUT_MS / 1000
SOURCE, TARGET, LATER = (f"{TAG}{name}" for name in ("source", "target", "later"))
ELEMENTS_A_REQUEST = 2000
KEPT_ELEMENTS = 1000  # by a long removal
SCRIPT_ELEMENTS = 1_000_000
ADD_ELEMENTS = "for i = 1, ARGV[1] do redis.call('SADD', KEYS[1], i) end"
ROOM_BYTES = 200 * MIB  # of a volume that clients are to fill
VALUE_BYTES = 256 * 1024


@contextlib.contextmanager
def _stopped(member):
    pid = member.server.pid()
    member.server.suspend()
    yield
    os.kill(pid, signal.SIGCONT)


# --- a primary that goes


def kill(scene):
    scene.primary.kill()


def terminate(scene):
    code = scene.primary.server.stop()
    scene.check(code == 0 or not scene.is_syntropy, f"the primary exits with {code}")


def primary_ends(scene, end):
    with scene.timed():
        end(scene)
    scene.expect_ready(scene.replica)
    scene.expect_status(scene.replica, 1)


def power_cut_of_all(scene):
    for member in scene.group.members:
        member.server.begin_power_cut()
    for member in scene.group.members:
        member.server.wait_exit()
    with scene.timed():
        for member in scene.group.members:
            member.server.launch()


# --- a host with two nodes that goes


def cut_power_of_host(scene, host):
    nodes = scene.group.nodes_on(host)
    for node in nodes:
        node.server.begin_power_cut()
    for node in nodes:
        node.server.wait_exit()


def cut_host_off(scene, host):
    scene.group.network.part([host], scene.group.hosts)


def host_is_lost(scene, lose, role):
    host = getattr(scene, role).place
    with scene.timed():
        lose(scene, host)
    scene.group.await_writes_without(host)


# --- long writes


def _fill_source(scene, count):
    for first in range(0, count, ELEMENTS_A_REQUEST):
        numbers = range(first, first + ELEMENTS_A_REQUEST)
        ask(scene.primary, "ZADD", SOURCE, *(word for n in numbers for word in (n, f"member:{n}")))


def rename(scene, count):
    """Returns the sizes that the keys must have."""
    ask(scene.primary, "RENAME", SOURCE, TARGET)
    return {SOURCE: 0, TARGET: count}


def remove(scene, _count):
    ask(scene.primary, "ZREMRANGEBYRANK", SOURCE, KEPT_ELEMENTS, -1)
    return {SOURCE: KEPT_ELEMENTS}


def _await_spools(member):
    eventually(lambda: info(member, "storage")["storage_pending_spools"] == "0",
               "the long write is complete")


def _check_sizes(scene, members, sizes):
    for member in members:
        _await_spools(member)
        for key, size in sizes.items():
            found = read_own_copy(member, "ZCARD", key)
            scene.check(found == size, f"{key} has {found} of {size} at {member.server.name}")


def _check_sizes_at_rest(scene, sizes):
    scene.heal()
    _await_spools(scene.find_primary())
    ask(scene.find_primary(), "SET", LATER, 1)
    eventually(lambda: all(read_own_copy(member, "EXISTS", LATER) for member in scene.copies()),
               "all copies have a later write")
    _check_sizes(scene, scene.copies(), sizes)


def hand_over_to_replica(scene):
    eventually(lambda: scene.group.hand_over(scene.primary, scene.replica), "FAILOVER is accepted")
    scene.find_primary([scene.replica])


def long_write_while_a_member_is_filled(scene, write, fail_over, count=100_000):
    """The member's copy begins just after the command, and the member leads once it is ready."""
    _fill_source(scene, count)
    scene.replica.kill()
    scene.start_empty(scene.replica)
    eventually(lambda: info(scene.replica, "replication").get("master_port", "0") != "0",
               "the member knows its primary")
    with _stopped(scene.replica):
        sizes = write(scene, count)
        # With slow commits, the rest of the long write outlasts the copy on any machine.
        scene.mends.callback(disks.delay_writes(
            scene.primary.server, scene.group.log_files(scene.primary), SLOW_COMMIT_S))
    ask(scene.replica, "CONFIG", "SET", "replica-priority", 1)
    eventually(lambda: probe(scene.replica, "/readyz") == 200, "the member is ready")
    scene.mends.close()
    with scene.timed():
        fail_over(scene)
    _check_sizes(scene, [scene.find_primary()], sizes)
    _check_sizes_at_rest(scene, sizes)


def failover_after_a_long_write(scene, end, count=300_000):
    _fill_source(scene, count)
    sizes = rename(scene, count)
    with scene.timed():
        end(scene)
        _check_sizes(scene, [scene.find_primary()], sizes)
    _check_sizes_at_rest(scene, sizes)


def long_script(scene):
    # The replicas need longer than this for the script, on a quick machine too.
    ask(scene.primary, "CONFIG", "SET", "cluster-write-acks-timeout", NODE_TIMEOUT_MS)
    ask(scene.primary, "CONFIG", "SET", "request-budget", "1gb")
    with scene.timed():
        ask(scene.primary, "EVAL", ADD_ELEMENTS, 1, SOURCE, SCRIPT_ELEMENTS)
    scene.expect(lambda: all(read_own_copy(member, "SCARD", SOURCE) == SCRIPT_ELEMENTS
                             for member in scene.copies()), "all copies have the elements")


# --- members that have lost writes


def _write_without_third_and_kill(scene):
    scene.await_writes(WRITES_WITHOUT_THIRD)
    scene.writers.stop()
    scene.primary.kill()
    scene.replica.kill()
    scene.writers.start()


def damaged_log(scene, damage):
    """Only the primary and the replica have the last writes, and the replica loses some of them.
    The replica and the third start first."""
    scene.third.kill()
    _write_without_third_and_kill(scene)
    damage(scene.group.log_files(scene.replica), PREFIX.encode())
    scene.group.start_damaged(scene.replica)
    scene.third.server.launch()
    before = len(scene.writers.acknowledged)
    time.sleep(CHANCE_TO_ELECT_S)
    if len(scene.writers.acknowledged) == before:
        scene.expect_not_ready(scene.replica, scene.third)
        scene.expect_problem(scene.replica, "critical")
    with scene.timed():
        scene.primary.server.launch()
    if scene.is_syntropy:
        scene.expect_problem(scene.replica, "warning", "log-damaged")
        scene.heal()
        scene.replica.server.stop()  # the warning lasts until the next start


def old_copy_of_a_disk(scene):
    """The replica and the third can't know that they lack writes. The primary knows."""
    scene.third.kill()
    copy = os.path.join(scene.replica.server.home, "copy")
    with _stopped(scene.replica):
        shutil.copytree(scene.replica.server.directory, copy)
    _write_without_third_and_kill(scene)
    shutil.rmtree(scene.replica.server.directory)
    os.rename(copy, scene.replica.server.directory)
    with scene.timed():
        scene.replica.server.launch()
        scene.third.server.launch()
    scene.heal()
    scene.writers.stop()
    primary = scene.find_primary()
    lost = scene.writers.lost(scene.group.stored(primary))
    if lost:
        scene.expect_problem(primary, "critical", "writes-rolled-back")
        scene.expect_status(primary, 1)
    entries = scene.group.set_aside()
    scene.excused = {name for name in lost if all(key.encode() in entries for key in keys_of(name))}
    scene.notes.append(f"{len(scene.excused)} writes are set aside")
    scene.writers.start()


# --- disks that hang or are slow


def hang_syncs(_scene, member):
    return disks.delay_syncs(member.server, HANG_S)


def freeze_volume(scene, member):
    return scene.volumes[member].freeze()


def disk_hangs(scene, hang, role):
    victim = getattr(scene, role)
    with scene.timed():
        scene.mends.callback(hang(scene, victim))
    scene.expect_not_ready(victim)
    # On a frozen volume INFO waits behind a write, so the probe must name the problem.
    scene.expect(lambda: "disk-hung" in get(victim, "/readyz")[1], "/readyz says disk-hung")
    successor = scene.find_primary(scene.others(victim))
    scene.expect_ready(successor)
    # With the default of appendfsync, a replica's reply to INFO waits for its sync too.
    is_mute = role == "replica" and victim.server.appendfsync is None
    scene.expect_status(successor, 1, f"{victim.server.host}:{victim.port} can't be asked"
                        if is_mute else "disk")


def slow_primary(scene):
    """Writers give up before a slow sync ends, so only quick writes count."""
    with scene.timed():
        scene.mends.callback(disks.delay_syncs(scene.primary.server, SLOW_SYNC_S))
    scene.expect(lambda: any(map(scene.group.is_primary, scene.others(scene.primary))),
                 "another member is the primary")


def all_slow(scene):
    scene.writers.stop()
    scene.writers.timeout_s = 10 * SLOW_SYNC_S
    scene.writers.start()
    terms = {scene.group.term(scene.primary)}
    with scene.timed():
        for member in (scene.third, scene.replica, scene.primary):
            scene.mends.callback(disks.delay_syncs(member.server, SLOW_SYNC_S))
        until = time.monotonic() + ALL_SLOW_WRITES * SLOW_SYNC_S
        while time.monotonic() < until:
            scene.await_writes(1)
            terms.add(scene.group.term(scene.find_primary()))
        scene.mends.close()
    # The disks don't become slow at the same moment, which may cause one handover.
    scene.check(len(terms) <= 2, f"the primary changes {len(terms) - 1} times")


# --- links and names


def cut_between_primary_and_replica(scene):
    with scene.timed():
        scene.group.network.part([scene.primary.place], [scene.replica.place])
        time.sleep(CHANCE_TO_ELECT_S)
    if scene.group.is_primary(scene.third):
        return  # all members reach it
    primary = scene.find_primary()
    scene.expect_not_ready(*scene.others(primary, scene.third))
    scene.expect_ready(primary, scene.third)
    scene.expect_status(scene.third, 1)


def dns_is_down(scene, has_restarts):
    """Its server is silent, so each question waits for a timeout."""
    scene.group.network.cut([node.place for node in scene.group.nodes], [scene.group.dns.place])
    for member in scene.others(scene.primary) if has_restarts else ():
        member.kill()
        member.server.launch()
        scene.group.wait_at_rest()
    with scene.timed():
        scene.find_primary().kill()


# --- what operators do


def empty_each_disk_in_turn(scene):
    _fill_source(scene, 20_000)
    with scene.timed():
        for member in (scene.replica, scene.third, scene.primary):
            member.kill()
            scene.start_empty(member)
            eventually(lambda m=member: probe(m, "/readyz") == 200, "the emptied member is ready")
    _check_sizes_at_rest(scene, {SOURCE: 20_000})


def five_to_three_without_remove(scene):
    added = [scene.group.add_node() for _ in range(2)]
    for node in added:
        node.start()
        if scene.group.is_cluster:
            eventually(lambda n=node: ask(n, "CLUSTER", "REPLICATE", scene.primary.id()),
                       "the node joins the shard")
    eventually(lambda: info(scene.primary, "replication")["shard_members"] == "5", "five count")
    scene.expect_status(scene.primary, 0)
    with scene.timed():
        for node in added:
            node.server.stop()
    scene.expect_problem(scene.primary, "warning", "no-margin")
    scene.expect_status(scene.primary, 1, "remove")


def _write_until_refused(scene):
    """The keys that were written."""
    keys = []
    with connect(scene.primary, 60) as connection:
        while len(keys) < 2 * ROOM_BYTES // VALUE_BYTES:
            key = f"{TAG}value:{len(keys)}"
            reply = connection.call("SET", key, os.urandom(VALUE_BYTES))
            if is_error(reply):
                break
            keys.append(key)
    scene.check(is_error(reply) and reply[1].startswith(b"OOM "), f"a full disk answers {reply}")
    return keys


def full_disks(scene):
    """Reads, a restart and an election go on. The pause is from the deletion that makes room."""
    fillers = [scene.volumes[member].leave_room(ROOM_BYTES) for member in scene.group.members]
    keys = _write_until_refused(scene)
    scene.expect_problem(scene.primary, "critical", "disk-full")
    scene.expect_status(scene.primary, 1, "disk")
    scene.primary.kill()
    scene.find_primary()
    scene.primary.start()
    scene.heal()
    successor = scene.find_primary()
    scene.expect(lambda: all(ask(successor, "STRLEN", key) == VALUE_BYTES for key in keys),
                 "all values are read")
    with scene.timed():
        scene.check(ask(successor, "DEL", *keys) == len(keys), "DEL misses keys")
    # A primary at its reserve hands over to a replica that has room sooner.
    eventually(lambda: ask(scene.find_primary(), "SET", LATER, "x" * VALUE_BYTES), "there is room")
    for filler in fillers:
        os.remove(filler)  # so that no disk is low at the end


def lost_majority(scene):
    """The survivor has all writes. The pause is from the command."""
    scene.writers.stop()
    scene.expect(lambda: not scene.writers.lost(scene.group.stored(scene.replica)),
                 "the survivor has all writes")
    lost = (scene.primary, scene.third)
    for member in lost:
        member.kill()
    for member in lost:
        scene.start_empty(member)
    scene.writers.start()
    scene.expect_not_ready(*scene.group.members)
    scene.expect_status(scene.replica, 1, "syntropy cluster recover")
    with scene.timed():
        code, output = run_tool(scene.replica, "cluster", "recover", "--yes")
        scene.check(code == 0, f"recover exits with {code}: {output}")


SEEDED = ("set", "witness", "cluster")  # three members, which find each other by their seeds
SYNTROPY = (*SEEDED, "pairs")
OF_THREE = (*SEEDED, "etcd")
MODES = (*SYNTROPY, "etcd")

# `modes`: where it applies. The rest says what each node is started with.
Row = collections.namedtuple("Row", "name play modes has_volumes has_names has_power_switch")


def _row(name, play, modes=MODES, has_volumes=False, has_names=False, has_power_switch=False,
         **how):
    return Row(name, functools.partial(play, **how), modes, has_volumes, has_names,
               has_power_switch)


ROWS = [
    _row("kill -9 of the primary", primary_ends, end=kill),
    _row("SIGTERM of the primary", primary_ends, end=terminate),
    *(_row(f"the {name}'s host {fate}", host_is_lost, ("pairs",), has_power_switch=True, lose=lose,
           role=role)
      for fate, lose in (("loses power", cut_power_of_host), ("is cut off", cut_host_off))
      for name, role in (("primary", "primary"), ("replica", "replica"), ("witness", "third"))),
    *(_row(f"{long_write} of 100,000 while a member is filled, then {failover}",
           long_write_while_a_member_is_filled, SEEDED, write=write, fail_over=fail_over)
      for long_write, write in (("RENAME", rename), ("removal", remove))
      for failover, fail_over in (("FAILOVER to it", hand_over_to_replica), ("kill -9", kill))),
    _row("RENAME of 300,000, then kill -9", failover_after_a_long_write, SYNTROPY, end=kill),
    _row("RENAME of 300,000, then SIGTERM", failover_after_a_long_write, SYNTROPY, end=terminate),
    _row("a script adds a million elements", long_script, SYNTROPY),
    _row("a flipped bit in the middle of a log", damaged_log, OF_THREE,
         damage=disks.flip_in_the_middle),
    _row("a flipped bit in the last write of a log", damaged_log, OF_THREE,
         damage=disks.flip_in_the_last_write),
    _row("a log is cut short", damaged_log, SEEDED, damage=disks.cut_in_the_middle),
    _row("an old copy of a disk", old_copy_of_a_disk, SEEDED),
    _row("power cut of all members", power_cut_of_all, SYNTROPY, has_power_switch=True),
    _row("the primary's fsync hangs", disk_hangs, hang=hang_syncs, role="primary"),
    _row("the primary's volume is frozen", disk_hangs, has_volumes=True, hang=freeze_volume,
         role="primary"),
    _row("a replica's fsync hangs", disk_hangs, hang=hang_syncs, role="replica"),
    _row("the primary's fsync takes 1.5 s", slow_primary),
    _row("every fsync takes 1.5 s", all_slow, OF_THREE),
    _row("the link between primary and replica is cut", cut_between_primary_and_replica, OF_THREE),
    _row("DNS is down, kill -9", dns_is_down, OF_THREE, has_names=True, has_restarts=False),
    _row("DNS is down, restarts, kill -9", dns_is_down, SEEDED, has_names=True, has_restarts=True),
    _row("each disk is emptied in turn, by /readyz", empty_each_disk_in_turn, SEEDED),
    _row("from five members to three without remove", five_to_three_without_remove,
         ("set", "cluster")),
    _row("full disks, then DEL", full_disks, SYNTROPY, has_volumes=True),
    _row("two disks are lost, then cluster recover", lost_majority, SEEDED),
]
