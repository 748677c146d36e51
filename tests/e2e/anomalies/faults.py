"""What is done to the shard of a round. Each fault returns what ends it.

A Target has the `cluster`, the shard's `primary` and `replicas`, and a `slot` that its clients use.
"""

import collections
import os
import signal

from harness.server import wait_until

Target = collections.namedtuple("Target", "cluster primary replicas slot")
CLOCK_SKEW_MS = 20_000
TIMEOUT_S = 60


def _places(nodes):
    return [node.place for node in nodes]


def _others(target, *nodes):
    return [node for node in target.cluster.nodes if node not in nodes]


def _other_places(target, *nodes):
    """A cut parts hosts, so it also hits a node that shares its host with one of these."""
    return list(set(_places(target.cluster.nodes)) - set(_places(nodes)))


def _cut_off(target, *nodes):
    cluster = target.cluster
    cluster.network.part([*set(_places(nodes)), cluster.far],
                         [*_other_places(target, *nodes), cluster.near])
    return cluster.network.heal


def cut_primary(target):
    return _cut_off(target, target.primary)


def cut_primary_with_a_replica(target):
    return _cut_off(target, target.primary, target.replicas[0])


def cut_primary_from_its_replicas(target):
    target.cluster.network.part([target.primary.place], _places(target.replicas))
    return target.cluster.network.heal


def cut_primary_from_all_but_a_replica(target):
    others = _other_places(target, target.primary, target.replicas[0])
    target.cluster.network.part([target.primary.place], others)
    return target.cluster.network.heal


def primary_hears_nobody(target):
    target.cluster.network.cut(_other_places(target, target.primary), [target.primary.place])
    return target.cluster.network.heal


def nobody_hears_primary(target):
    target.cluster.network.cut([target.primary.place], _other_places(target, target.primary))
    return target.cluster.network.heal


def kill_primary(target):
    target.primary.kill()
    return target.primary.start


def stop_primary(target):
    pid = target.primary.server.pid()
    target.primary.server.suspend()
    return lambda: os.kill(pid, signal.SIGCONT)


def _cut_power(nodes):
    for node in nodes:
        node.disconnect()
        node.server.begin_power_cut()
    for node in nodes:
        node.server.wait_exit()
    return lambda: [node.start() for node in nodes]


def power_of_primary(target):
    return _cut_power([target.primary])


def power_of_shard(target):
    _cut_power([target.primary, *target.replicas])()
    return lambda: None


def _replace(target, node):
    """It comes back empty, as a new member."""
    cluster = target.cluster
    old_id = node.id()
    node.kill()
    shard = [other for other in (target.primary, *target.replicas) if other is not node]

    def add_anew():
        def is_replaced():
            return all(not other.nodes()[old_id]["slots"] for other in _others(target, node))
        wait_until(is_replaced, TIMEOUT_S, "the node has no slots")
        for other in _others(target, node):
            other.call("CLUSTER", "FORGET", old_id)
        node.server.renew()
        primary = next(other for other in shard if other.is_primary())
        cluster.meet(primary, node)
        cluster.wait_known(len(cluster.nodes))
        wait_until(lambda: node.call("CLUSTER", "REPLICATE", primary.id())[0] == "+", TIMEOUT_S,
                   "the new node replicates")
    return add_anew


def lose_disk_of_primary(target):
    return _replace(target, target.primary)


def replace_a_replica(target):
    _replace(target, target.replicas[0])()
    return cut_primary(target)


def manual_failover(target):
    target.replicas[0].text("CLUSTER", "FAILOVER")
    return lambda: None


def _start_move(target):
    other = next(node for node in _others(target, target.primary) if node.is_primary())
    # Redis 7.0 has no such command, so there the slot stays.
    target.primary.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", target.slot, target.slot,
                        "NODE", other.id())


def move_slot(target):
    _start_move(target)
    return lambda: None


def move_slot_and_kill_source(target):
    _start_move(target)
    return kill_primary(target)


def skew_clocks_and_cut(target):
    """The primary's date is ahead, and its replicas' behind."""
    target.primary.set_date_ahead(CLOCK_SKEW_MS)
    for node in target.replicas:
        node.set_date_ahead(-CLOCK_SKEW_MS)
    heal = cut_primary(target)

    def mend():
        heal()
        for node in (target.primary, *target.replicas):
            node.set_date_ahead(0)
    return mend


ALL = (cut_primary, kill_primary, cut_primary_with_a_replica, move_slot, stop_primary,
       power_of_shard, primary_hears_nobody, lose_disk_of_primary, nobody_hears_primary,
       skew_clocks_and_cut, power_of_primary, cut_primary_from_its_replicas, manual_failover,
       replace_a_replica, cut_primary_from_all_but_a_replica, move_slot_and_kill_source)


def _lose_each_host(target, lose):
    """One after the other. Each shard must take writes while a host is away."""
    cluster = target.cluster
    for host in cluster.hosts:
        mend = lose(cluster.nodes_on(host))
        cluster.await_writes_without(host)
        mend()
        cluster.wait_at_rest()
    return lambda: None


def power_of_each_host(target):
    return _lose_each_host(target, _cut_power)


def cut_each_host(target):
    return _lose_each_host(target, lambda nodes: _cut_off(target, *nodes))


OF_PAIRS = (power_of_each_host, cut_each_host, *ALL)


def return_with_an_empty_disk(target):
    """Of a node with seeds, which needs no command."""
    target.primary.kill()
    return target.primary.server.renew


def restart_primary(target):
    target.primary.server.stop()
    return target.primary.start


OF_SETS = (cut_primary, kill_primary, cut_primary_with_a_replica, stop_primary, power_of_shard,
           primary_hears_nobody, return_with_an_empty_disk, nobody_hears_primary,
           skew_clocks_and_cut, power_of_primary, cut_primary_from_its_replicas, manual_failover,
           cut_primary_from_all_but_a_replica, restart_primary)
