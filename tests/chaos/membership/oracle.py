"""The property, judged only by calls, /health and /metrics.

5 s after a fault ends, all live nodes are linked and ready, and each id runs once. Nodes that never met get one more
poll. At no time does a node serve alone, or an id get a second copy, while the peers would answer.
"""
import json
import random
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from cluster import Cluster, Member, Violation, tell

RECOVERY_S = 5
FORMATION_S = 30
IDS = [f"id{number}" for number in range(24)]
CALL_EVERY_S = 0.2  # through each node


@dataclass(frozen=True)
class Excuse:
    """What a fault makes unavoidable. It follows from the fault alone, never from what the nodes have done."""

    lost: Sequence[Member] = ()  # were killed or out of reach for 3 s, so their ids may start again elsewhere
    alone: Sequence[Member] = ()  # had no peer that would answer
    has_strangers: bool = False  # some nodes have never met


@dataclass(frozen=True)
class Reply:
    id: str
    node: str
    peers: int
    copy: int
    count: int


def add(entry: Member, id: str) -> Reply | str:
    """Returns the reply, or why there is none."""
    status, body = entry.ask(f"/call/game/Witness/{id}", ["add"])
    return Reply(id, *json.loads(body)) if status == 200 else f"{status} {body.strip()}"


def check_links(member: Member, expected: int) -> None:
    peers = member.cluster_metrics().get("nodes") if member.pid else None
    if peers != expected:
        raise Violation(f"linked: {member} has {peers} peers instead of {expected}")


def insist(check: Callable[[], None], patience_s: float) -> None:
    """Repeats a check until it passes. Without patience, it runs once."""
    deadline = time.monotonic() + patience_s
    while time.monotonic() < deadline:
        try:
            return check()
        except Violation:
            time.sleep(0.25)
    check()


class Oracle:
    def __init__(self, cluster: Cluster) -> None:
        """Waits until the cluster has formed, and its shards are at rest."""
        self.cluster = cluster
        self.replies: list[Reply] = []
        self.is_calling = False
        try:
            insist(self.check_whole, FORMATION_S + cluster.site.slack_s)
            time.sleep(cluster.site.choose.uniform(0.5, 4))  # varies the phase of the polls
            insist(self.check_at_rest, FORMATION_S + cluster.site.slack_s)
        except Violation as violation:
            raise Violation(f"before the fault, {violation}") from None
        self.first = {reply.id: reply for reply in self.replies[-len(IDS):]}
        self.replies = []
        tell("the cluster has formed")

    # ---- The state that must return ----

    def check_whole(self) -> None:
        members = self.cluster.members
        for member in members:
            check_links(member, len(members) - 1 + self.cluster.is_mixed)
        for member in members:
            status, body = member.ask("/health")
            if status != 200:
                raise Violation(f"ready: /health of {member} is {status} {body.strip()}")
        latest: dict[str, Reply] = {}
        for member in [*members, members[0]]:
            for id in IDS:
                reply = add(member, id)
                if isinstance(reply, str):
                    raise Violation(f"ready: a call of {id} through {member} gets {reply}")
                self.replies.append(reply)
                before, latest[id] = latest.get(id), reply
                if before is not None and (reply.copy != before.copy or reply.count <= before.count):
                    raise Violation(f"once: {member} gets {reply} after {before}")

    def check_at_rest(self) -> None:
        for member in self.cluster.members:
            metrics = member.cluster_metrics() if member.pid else {}
            if not metrics.get("shards_held") or metrics["shards_claiming"] or metrics["shards_leaving"]:
                raise Violation(f"ready: {member} has no shards, or they move")
        self.check_whole()

    # ---- What must hold all the time ----

    def start_calls(self) -> None:
        self.is_calling = True
        for member in self.cluster.members:
            choose = random.Random(self.cluster.site.choose.random())
            threading.Thread(target=self.call, args=(member, choose), daemon=True).start()

    def call(self, entry: Member, choose: random.Random) -> None:
        """A call waits at a node that does not serve yet, and is thus among the first that the node answers."""
        while self.is_calling:
            reply = add(entry, choose.choice(IDS))
            if isinstance(reply, Reply):
                self.replies.append(reply)
                if reply.peers == 0 or reply.copy != self.first[reply.id].copy:
                    tell(f"{entry} gets {reply}")
            time.sleep(CALL_EVERY_S)

    def check_replies(self, excuse: Excuse) -> None:
        labels = {member.name: member.label for member in self.cluster.members}
        alone, lost = {member.name for member in excuse.alone}, {member.name for member in excuse.lost}
        for reply in self.replies:
            if reply.peers == 0 and reply.node not in alone:
                raise Violation(f"alone: {labels[reply.node]} has served without a peer: {reply}")
        counted = set()
        for reply in self.replies:
            first = self.first[reply.id]
            is_second = reply.copy != first.copy or reply.count <= first.count or (reply.id, reply.count) in counted
            if is_second and first.node not in lost:
                raise Violation(f"once: {reply} is from a second copy, although {labels[first.node]} was not lost")
            counted.add((reply.id, reply.count))

    def judge(self, excuse: Excuse) -> None:
        """Call it when the fault has ended."""
        tell("the fault has ended")
        time.sleep(RECOVERY_S + self.cluster.way.poll_s * excuse.has_strangers)
        self.is_calling = False
        tell("the cluster must be whole")
        insist(self.check_whole, self.cluster.site.slack_s)
        self.check_replies(excuse)
