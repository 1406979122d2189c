"""The other side of the property: redialling joins no nodes that should stay apart, and causes no storm."""
import re
import time
from collections.abc import Callable
from dataclasses import dataclass
from signal import SIGKILL

from cluster import EPMD_PORT, LINK_PORT, Cluster, Member, Site, Violation, tell
from faults import Stage
from machines import run
from oracle import RECOVERY_S, Excuse, Oracle, check_links, insist
from ways import Way

WATCH_S = 12  # more than two polls
DEAD_NAMES = LIVE_NODES = 10
# For each live node and dead name. The wait between dials grows to a second, and jitter can halve it.
DIALS_PER_S_MAX = 2
LINES_MAX = 3  # in the first minute: the loss, the first failed dial, and one to spare


def formed(site: Site, way: Way, size: int = 3, service: str = "mesh") -> Oracle:
    cluster = Cluster(site, way, size, service)
    cluster.start()
    return Oracle(cluster)


def watch_links(expected: dict[Member, int], site: Site) -> None:
    """The nodes get these numbers of peers, and then make no connection."""
    def check() -> None:
        for member, peers in expected.items():
            check_links(member, peers)

    insist(check, RECOVERY_S + site.slack_s)
    connections = [member.cluster_metrics().get("connections_total") for member in expected]
    time.sleep(WATCH_S)
    check()
    for member, before in zip(expected, connections):
        if member.cluster_metrics().get("connections_total") != before:
            raise Violation(f"apart: {member} has made a connection")


def shared_network(site: Site, way: Way) -> None:
    """Two clusters have one network, cookie and capability. A node of each is lost, and looks for its peers."""
    oracles = [formed(site, way, service=service) for service in ("mesh", "other")]
    for oracle in oracles:
        oracle.start_calls()
    first, second = (Stage(oracle) for oracle in oracles)
    with first.isolated():
        restarted = second.restart([second.victim], SIGKILL)
        time.sleep(6)
    oracles[0].judge(first.partition)
    oracles[1].judge(restarted)


def reused_address(site: Site, way: Way) -> None:
    """A node that nothing lists any more is lost. A node of another cluster gets its address, and thus its name."""
    ours, theirs = formed(site, way).cluster, formed(site, way, 2, "other").cluster
    lost = ours.members.pop()
    ours.publish()
    time.sleep(way.poll_s + 1)
    lost.send(SIGKILL)
    lost.await_exit()
    time.sleep(site.choose.uniform(0, 3))
    heir = Member(theirs, len(theirs.members), lost.machine, is_old=False)
    assert heir.name == lost.name
    theirs.members.append(heir)
    theirs.publish()
    heir.start()
    Oracle(theirs).judge(Excuse())
    for _ in range(2 * WATCH_S):
        for cluster in ours, theirs:
            for member in cluster.members:
                check_links(member, len(cluster.members) - 1)
        time.sleep(0.5)


def disconnect(site: Site, way: Way) -> None:
    """mesh_disconnect parts two nodes that do not list each other."""
    oracle = formed(site, way)
    seed, *others = oracle.cluster.members
    caller, peer = site.choose.sample(others, 2)
    id = next(reply.id for reply in oracle.first.values() if reply.node == caller.name)
    tell(f"{caller} disconnects {peer}")
    status, body = caller.ask(f"/call/game/{id}", ["disconnect", peer.name])
    if (status, body.strip()) != (200, "0"):
        raise Violation(f"apart: mesh_disconnect has failed: {status} {body}")
    watch_links({seed: 2, caller: 1, peer: 1}, site)


def dead_names(site: Site, way: Way) -> None:
    """Half of the nodes are killed, and their machines count the connections that the others begin."""
    members = formed(site, way, LIVE_NODES + DEAD_NAMES).cluster.members
    live, dead = members[:LIVE_NODES], members[LIVE_NODES:]
    lines = sum(member.log.read_text().count("\n") for member in live)
    for member in dead:
        member.send(SIGKILL)
    time.sleep(RECOVERY_S)
    began = time.monotonic()
    for member in dead:
        member.machine.filter([f"tcp dport {EPMD_PORT if way.has_epmd else LINK_PORT} tcp flags syn counter"])
    watch_links(dict.fromkeys(live, LIVE_NODES - 1), site)
    rules = b"".join(run(*member.machine.enter, "nft", "list", "ruleset") for member in dead)
    pairs = LIVE_NODES * DEAD_NAMES
    dials_per_s = sum(map(int, re.findall(rb"packets (\d+)", rules))) / (time.monotonic() - began) / pairs
    lines = sum(member.log.read_text().count("\n") for member in live) - lines
    summary = f"each node has dialled each dead name {dials_per_s:.2f} times a second, and logged {lines / pairs} lines"
    tell(summary)
    if dials_per_s > DIALS_PER_S_MAX or lines > LINES_MAX * pairs:
        raise Violation(f"storm: {summary}")


@dataclass(frozen=True)
class Scenario:
    play: Callable[[Site, Way], None]
    ways: tuple[str, ...]


SCENARIOS = {
    "shared_network": Scenario(shared_network, ("seed", "gossip", "erlang_hosts", "kubernetes_dns_srv")),
    "reused_address": Scenario(reused_address, ("seed", "kubernetes_dns", "dns_poll")),
    "disconnect": Scenario(disconnect, ("seed",)),
    "dead_names": Scenario(dead_names, ("epmd", "seed", "gossip", "kubernetes_dns")),
}
