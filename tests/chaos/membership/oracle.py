"""The property, judged only by calls, /health and /metrics.

5 s after a fault ends, all live nodes are linked and ready, and each id runs once. Nodes that never met get one more
poll. At no time does a node serve alone, or an id get a second copy, while the peers would answer.

Each state is kept, unless its node was killed. A node that stops while it reaches neither a peer nor a store may lose
its states, but must then exit with 1 and log their number. A durable process loses no answered change in any fault.

If one node alone has lost the database, the others serve its durable ids within 15 s. Its ids come back after the
database does, and move only these two times. If all nodes have lost it, no id moves.
"""
import json
import random
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from itertools import groupby

from cluster import CALL_S, Cluster, Member, Violation, tell

RECOVERY_S = 5
FORMATION_S = 30
TAKEOVER_S = 15
RETURN_S = 20  # a node makes sure for 10 s that its database is back
IDS = [f"Witness/id{number}" for number in range(24)]
DURABLE_IDS = [f"Durable/id{number}" for number in range(24)]
# They are called only before the fault and after it, so no copy on another side of a cut can win against them.
RESTING_IDS = [f"Witness/resting{number}" for number in range(24)]
CALL_EVERY_S = 0.2  # through each node


@dataclass(frozen=True)
class Excuse:
    """What a fault makes unavoidable. It follows from the fault alone, never from what the nodes have done."""

    lost: Sequence[Member] = ()  # were killed or out of reach for 3 s, so their ids may start again elsewhere
    alone: Sequence[Member] = ()  # had no peer that would answer
    has_strangers: bool = False  # some nodes have never met
    killed: Sequence[Member] = ()  # had no chance to pass their states on, or to report that
    stranded: Sequence[Member] = ()  # were stopped while neither a peer nor a store could take their states
    ceding: Sequence[Member] | None = None  # only their ids may move, away and back; with None, all may move freely


@dataclass(frozen=True)
class Reply:
    id: str
    node: str
    peers: int
    copy: int
    count: int


def add(entry: Member, id: str) -> Reply | str:
    """Returns the reply, or why there is none."""
    status, body = entry.ask(f"/call/game/{id}", ["add"])
    return Reply(id, *json.loads(body)) if status == 200 else f"{status} {body.strip()}"


def must_add(entry: Member, id: str) -> Reply:
    reply = add(entry, id)
    if isinstance(reply, str):
        raise Violation(f"ready: a call of {id} through {entry} gets {reply}")
    return reply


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
        self.ids = IDS + DURABLE_IDS * cluster.has_database
        self.replies: list[Reply] = []
        self.is_calling = False
        try:
            insist(self.check_whole, FORMATION_S + cluster.site.slack_s)
            time.sleep(cluster.site.choose.uniform(0.5, 4))  # varies the phase of the polls
            insist(self.check_at_rest, FORMATION_S + cluster.site.slack_s)
            self.resting = self.call_resting()
        except Violation as violation:
            raise Violation(f"before the fault, {violation}") from None
        self.first = {reply.id: reply for reply in self.replies[-len(self.ids):]}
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
            for id in self.ids:
                reply = must_add(member, id)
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

    def call_resting(self) -> dict[str, Reply]:
        replies: dict[str, Reply] = {}

        def call_others() -> None:
            for id in RESTING_IDS[len(replies):]:
                replies[id] = must_add(self.cluster.members[0], id)

        insist(call_others, self.cluster.site.slack_s)
        return replies

    def check_states(self, excuse: Excuse) -> None:
        now = self.call_resting()
        for member in self.cluster.members:
            lost = [id for id, before in self.resting.items()
                    if before.node == member.name and (now[id].copy != before.copy or now[id].count <= before.count)]
            if not lost or member in excuse.killed:
                continue
            summary = f"{len(lost)} states of {member} are lost, such as {self.resting[lost[0]]}, now {now[lost[0]]}"
            if member not in excuse.stranded:
                raise Violation(f"kept: {summary}")
            if member.reported_losses < len(lost):
                raise Violation(f"reported: {summary}, but it has reported {member.reported_losses}")
            tell(f"{summary}, and it has reported {member.reported_losses}")

    # ---- The loss of the database ----

    def ids_of(self, member: Member) -> list[str]:
        return [id for id, reply in self.first.items() if reply.node == member.name]

    def await_takeover(self, victim: Member) -> None:
        """Call it when the victim has lost the database."""
        ids = [id for id in self.ids_of(victim) if id in DURABLE_IDS]
        assert ids, f"{victim} has no durable id"

        def check() -> None:
            for entry in self.cluster.members:
                for id in ids:
                    reply = add(entry, id)
                    if isinstance(reply, str) or reply.node == victim.name:
                        raise Violation(f"served: {id} of {victim} is not taken over; {entry} gets {reply}")
                    self.replies.append(reply)

        insist(check, TAKEOVER_S - CALL_S + self.cluster.site.slack_s)  # the last check may follow a timeout
        tell(f"the others serve the ids of {victim}")

    def await_return(self, victim: Member) -> None:
        """Call it when the victim reaches the database again."""
        def check() -> None:
            for id in self.ids_of(victim):
                self.replies.append(reply := must_add(victim, id))
                if reply.node != victim.name:
                    raise Violation(f"served: {reply} has not returned to {victim}")

        insist(check, RETURN_S + self.cluster.site.slack_s)
        tell(f"the ids of {victim} have returned")

    def check_moves(self, excuse: Excuse) -> None:
        if excuse.ceding is None:
            return
        for id, first in self.first.items():
            replies = sorted((reply for reply in self.replies if reply.id == id), key=lambda reply: reply.count)
            path = [node for node, _ in groupby(reply.node for reply in [first, *replies])]
            may_move = any(member.name == first.node for member in excuse.ceding)
            if len(path) > (3 if may_move else 1):
                raise Violation(f"steady: {id} has run on {', '.join(path)}")

    # ---- What must hold all the time ----

    def start_calls(self) -> None:
        self.is_calling = True
        for member in self.cluster.members:
            choose = random.Random(self.cluster.site.choose.random())
            threading.Thread(target=self.call, args=(member, choose), daemon=True).start()

    def call(self, entry: Member, choose: random.Random) -> None:
        """A call waits at a node that does not serve yet, and is thus among the first that the node answers."""
        while self.is_calling:
            reply = add(entry, choose.choice(self.ids))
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
            if is_second and reply.id in DURABLE_IDS:
                raise Violation(f"durable: {reply} lacks an answered change")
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
        self.check_moves(excuse)
        self.check_states(excuse)
