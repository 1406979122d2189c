"""The faults of the environment: the other axis of the matrix. Each returns when it has ended.

Faults hit the nodes of this build, since those of the previous release keep their own defects.
"""
import contextlib
import re
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from functools import partial
from signal import SIGCONT, SIGKILL, SIGSTOP, SIGTERM, Signals

import database
from cluster import DRAIN_S, EPMD_PORT, Cluster, Host, Member, sleep_until, tell
from machines import run
from name_server import ADDRESSES, NO_SUCH_NAME, SERVER_FAILURE
from oracle import RECOVERY_S, TAKEOVER_S, Excuse, Oracle, check_links, insist
from surroundings import cpu_limited, hung
from ways import Way

SILENCE_S = 3  # after which a node counts as down
OVERRUN_S = 0.4


class Stage:
    """The victim, and a second one, are random among the nodes that list the fewest peers."""

    def __init__(self, oracle: Oracle) -> None:
        cluster = oracle.cluster
        self.oracle, self.cluster, self.choose, self.dns = oracle, cluster, cluster.site.choose, cluster.site.dns
        candidates = [member for member in cluster.members if not member.is_old]
        self.choose.shuffle(candidates)
        self.victim, self.second = sorted(candidates, key=lambda each: len({*cluster.listed_by(each)} - {each}))[:2]
        self.conditions = contextlib.ExitStack()  # what must not matter at all, and so lasts until the verdict

    @property
    def partition(self) -> Excuse:
        return Excuse(lost=self.cluster.members, alone=[self.victim])

    @property
    def peers(self) -> list[Member]:
        return [member for member in self.cluster.members if member is not self.victim]

    def choose_pair(self) -> Member:
        """Chooses the victim anew, and returns a partner. If any two nodes do not list each other, these two do not."""
        members, listed = self.cluster.members, self.cluster.listed_by
        pairs = [(a, b) for a in members for b in members if a is not b and not a.is_old]
        self.victim, partner = self.choose.choice(
            [(a, b) for a, b in pairs if a not in listed(b) and b not in listed(a)] or pairs)
        return partner

    def after_outage(self, seconds: float) -> Excuse:
        """The excuse for an outage of all links of the victim."""
        return self.partition if seconds >= SILENCE_S else Excuse()

    @contextlib.contextmanager
    def lasting(self, seconds: float) -> Iterator[contextlib.ExitStack]:
        """The block begins a fault, and puts its end on the stack. On a busy machine, both can prolong the fault."""
        began = time.monotonic()
        with contextlib.ExitStack() as end:
            yield end
            sleep_until(began + seconds)
        lasted_s = time.monotonic() - began
        if seconds < SILENCE_S and lasted_s > seconds + OVERRUN_S:
            self.cluster.site.disturbances.append(f"a fault of {seconds} s that has lasted {lasted_s:.1f} s")

    # ---- Cuts ----

    @contextlib.contextmanager
    def cut(self, others: list[Host], is_inward: bool = True, is_outward: bool = True) -> Iterator[None]:
        """Drops the packets between the victim and other machines."""
        own = self.victim.machine
        drops = [(own, others)] * is_inward + [(other, [own]) for other in others] * is_outward
        for machine, senders in drops:
            tell(f"{machine.address} drops the packets from {', '.join(sender.address for sender in senders)}")
            machine.drop_from(senders)
        yield
        for machine, _ in drops:
            machine.drop_from([])
        tell("the cut ends")

    def isolated(self, is_inward: bool = True, is_outward: bool = True) -> contextlib.AbstractContextManager[None]:
        others = [machine for machine in self.cluster.machines if machine is not self.victim.machine]
        return self.cut(others, is_inward, is_outward)

    def cut_pair(self, seconds: float, is_outward: bool = True) -> Excuse:
        """The other nodes reach both, so every process stays where it is."""
        with self.lasting(seconds) as end:
            end.enter_context(self.cut([self.choose_pair().machine], is_outward=is_outward))
        return Excuse()

    def cut_node(self, seconds: float, is_inward: bool = True, is_outward: bool = True) -> Excuse:
        with self.lasting(seconds) as end:
            end.enter_context(self.isolated(is_inward, is_outward))
        return self.after_outage(seconds)

    def cut_connection(self, seconds: float, verdict: str = "drop") -> Excuse:
        """Hits one TCP connection of the victim, as when a firewall forgets it."""
        listing = run(*self.victim.machine.enter, "ss", "-Htnp", "state", "established").decode()
        ports = re.findall(rf":(\d+) +\S+:(\d+) .*pid={self.victim.pid},", listing)
        own, other = self.choose.choice([(own, other) for own, other in sorted(ports)
                                         if int(own) != self.victim.http_port
                                         and int(other) not in (EPMD_PORT, database.PORT)])
        tell(f"the connection of {self.victim} from port {own} to {other}: {verdict}")
        with self.lasting(seconds) as end:
            for machine in self.cluster.machines:
                machine.filter([f"tcp sport {a} tcp dport {b} {verdict}" for a, b in [(own, other), (other, own)]])
                end.callback(machine.filter, [])
        return Excuse()

    # ---- Pauses and restarts ----

    @contextlib.contextmanager
    def paused(self, members: list[Member]) -> Iterator[None]:
        for member in members:
            member.send(SIGSTOP)
        yield
        for member in members:
            member.send(SIGCONT)

    def pause(self, seconds: float, is_whole_machine: bool = False) -> Excuse:
        with self.lasting(seconds) as end:
            end.enter_context(self.paused([self.victim]))
            if is_whole_machine:
                end.enter_context(self.isolated())
        return Excuse(lost=self.after_outage(seconds).lost and [self.victim])

    def end(self, victims: list[Member], number: Signals) -> None:
        for victim in victims:
            victim.send(number)
        for victim in victims:
            victim.await_exit()

    def restart(self, victims: list[Member], number: Signals = SIGTERM, longest_s: float = 6) -> Excuse:
        """The time until the start varies, and with it the phase of the peers' retries."""
        self.end(victims, number)
        time.sleep(self.choose.uniform(0, longest_s))
        for victim in victims:
            victim.start()
        others = [member for member in self.cluster.members if member not in victims]
        killed = victims if number == SIGKILL else []
        return Excuse(lost=killed, alone=others if len(others) == 1 else [], killed=killed)

    def restart_some(self, count: int, number: Signals) -> Excuse:
        return self.restart([self.victim, self.second][:count], number)

    def power_loss(self) -> Excuse:
        """The peers are not told that the connections have ended."""
        with self.isolated():
            self.end([self.victim], SIGKILL)
            run(*self.victim.machine.enter, "ss", "--kill", "--tcp", "state", "connected", f"sport != {EPMD_PORT}")
            time.sleep(self.choose.uniform(0, 4))
        self.victim.start()
        return Excuse(lost=[self.victim], killed=[self.victim])

    def restart_without_seed(self) -> Excuse:
        """The first node is the seed, where there is one. The third must find the second, which it does not list."""
        seed, _, victim = self.cluster.members[:3]
        self.end([seed], SIGTERM)
        time.sleep(self.choose.uniform(0, 3))
        self.restart([victim], longest_s=3)
        others = [member for member in self.cluster.members if member not in (seed, victim)]
        insist(lambda: check_links(victim, len(others) + self.cluster.is_mixed),
               RECOVERY_S + self.cluster.way.poll_s + self.cluster.site.slack_s)
        time.sleep(self.choose.uniform(0, 3))
        seed.start()
        return Excuse(alone=others if len(others) == 1 else [])

    def start_in_cut(self) -> Excuse:
        partner = self.choose_pair()
        self.end([self.victim], SIGTERM)
        with self.cut([partner.machine]), self.lasting(6):
            self.victim.start()
        listed = self.cluster.listed_by
        would_answer = any(peer in listed(self.victim) or self.victim in listed(peer)
                           for peer in self.cluster.members if peer not in (self.victim, partner))
        return Excuse(has_strangers=True) if would_answer else Excuse(self.cluster.members, [self.victim], True)

    def start_before_network(self) -> Excuse:
        self.end([self.victim], SIGTERM)
        self.victim.machine.unplug()
        with self.lasting(1) as end:
            self.victim.start()
            end.callback(self.victim.machine.plug)
        return Excuse()

    # ---- Stops during an outage ----

    def stop_during(self, outage: contextlib.AbstractContextManager[None], is_passing: bool) -> None:
        """The victim gets its signal before it can have noticed the outage, or after. A passing outage ends in time for
        the stop, and any other outlasts it. The victim then starts again."""
        with self.lasting(6) as end:
            end.enter_context(outage)
            time.sleep(self.choose.choice([0.5, SILENCE_S + 2]))
            self.victim.send(SIGTERM)
            if not is_passing:
                self.victim.await_exit(2 * DRAIN_S)
        if is_passing:
            self.victim.await_exit(2 * DRAIN_S)
        self.victim.start()

    def stop_alone(self, outage: contextlib.AbstractContextManager[None], is_passing: bool) -> Excuse:
        self.stop_during(outage, is_passing)
        return replace(self.partition, stranded=[] if is_passing or self.cluster.has_database else [self.victim])

    def stop_in_cut(self, is_passing: bool) -> Excuse:
        return self.stop_alone(self.isolated(), is_passing)

    def stop_in_pause(self, is_passing: bool) -> Excuse:
        return self.stop_alone(self.paused(self.peers), is_passing)

    def stop_beside_pause(self) -> Excuse:
        """One peer is paused, and the other can take all states."""
        self.stop_during(self.paused([self.second]), is_passing=False)
        return Excuse(lost=[self.second], alone=[peer for peer in self.peers if peer is not self.second])

    def stop_while_paused(self) -> Excuse:
        """The victim finds its signal when it continues, and its links have ended by then."""
        self.stop_during(self.paused([self.victim]), is_passing=True)
        return Excuse(lost=[self.victim])

    # ---- The database ----

    @contextlib.contextmanager
    def without_database(self, members: list[Member]) -> Iterator[None]:
        """The server's packets are dropped. In half of the cases, the nodes also learn that their connections end."""
        is_told = self.choose.random() < 0.5
        for member in members:
            tell(f"{member} loses the database" + ", and its connections to it" * is_told)
            member.machine.filter([f"tcp sport {database.PORT} drop"])
            if is_told:
                run(*member.machine.enter, "ss", "--kill", "--tcp", f"dport = {database.PORT}")
        yield
        for member in members:
            member.machine.filter([])
        tell("the database is back")

    def lose_database(self) -> Excuse:
        with self.without_database([self.victim]):
            self.oracle.await_takeover(self.victim)
        self.oracle.await_return(self.victim)
        return Excuse(ceding=[self.victim])

    def all_lose_database(self) -> Excuse:
        with self.without_database(self.cluster.members):
            time.sleep(TAKEOVER_S)
        return Excuse(ceding=[])

    # ---- DNS. Links need no lookups, so nodes restart meanwhile ----

    def restart_during_dns_fault(self, count: int = 1) -> Excuse:
        time.sleep(self.choose.uniform(0, 3))
        excuse = self.restart([self.victim, self.second][:count], longest_s=2)
        time.sleep(9)
        tell("DNS is repaired")
        self.dns.repair()
        return excuse

    def dns_slow(self, count: int) -> Excuse:
        self.dns.delay_s = partial(self.choose.uniform, 0.1, 2)
        return self.restart_during_dns_fault(count)

    def dns_dead(self, count: int) -> Excuse:
        self.dns.dead = ADDRESSES[:count]
        return self.restart_during_dns_fault()

    def dns_failing(self) -> Excuse:
        self.dns.error = SERVER_FAILURE
        return self.restart_during_dns_fault()

    def dns_empty(self) -> Excuse:
        """The victim is told that it has no peers, like a true first node."""
        self.dns.error = NO_SUCH_NAME
        self.restart_during_dns_fault()
        return Excuse(self.cluster.members, [self.victim], has_strangers=self.cluster.way.polls_dns)

    # ---- The victim's machine ----

    def restart_epmd(self) -> Excuse:
        """Afterwards, a restarted peer must find the victim again."""
        machine = self.victim.machine
        assert machine.epmd is not None
        tell(f"the epmd of {self.victim} is killed")
        machine.epmd.kill()
        time.sleep(2)
        machine.start_epmd()
        return self.restart([self.second], longest_s=2)

    def restart_relay(self, seconds: float) -> Excuse:
        assert self.victim.relay is not None
        tell(f"the relay of {self.victim} stops")
        with self.lasting(seconds) as end:
            self.victim.relay.stop()
            end.callback(self.victim.relay.start)
        return self.after_outage(seconds)

    def restart_network(self, seconds: float) -> Excuse:
        tell(f"the interface of {self.victim} is deleted")
        with self.lasting(seconds) as end:
            self.victim.machine.unplug()
            end.callback(self.victim.machine.plug)
        return self.after_outage(seconds)

    def cast(self, count: int, message: object) -> None:
        """Uses other ids than the oracle."""
        for number in range(count):
            self.second.ask(f"/cast/game/Witness/other{number}", message)

    def unread_log(self) -> Excuse:
        """Crashes and a peer's restart give the victim something to log. The log stays unread."""
        assert self.victim.log_reader is not None
        tell(f"the log of {self.victim} is not read")
        self.conditions.enter_context(self.victim.log_reader.stopped())
        self.cast(30, ["crash"])
        return self.restart([self.second])

    def hung_files(self) -> Excuse:
        """The victim checks its TLS files every 10 s, and for the handshake of a restarted peer. They keep hanging."""
        tell(f"the TLS files of {self.victim} hang")
        self.conditions.enter_context(hung(self.victim.tls_folder))
        with self.lasting(10):
            return self.restart([self.second])

    def cpu_limit(self, percent: int) -> Excuse:
        """About 200 handlers compute on a part of a core. With little of it, the kernel can keep any one thread waiting
        for seconds whatever its priority, which is a pause."""
        tell(f"{self.victim} computes with {percent} % of a core")
        with cpu_limited(self.victim.pid, percent), self.lasting(20):
            until_ms = int(time.monotonic() + 20) * 1000
            self.cast(200 * len(self.cluster.members), ["compute", self.victim.name, until_ms])
        return Excuse() if percent >= 50 else self.partition

    def twin(self) -> Excuse:
        """Another machine runs with a copy of the victim's settings."""
        twin = Member(self.cluster, self.victim.index, Host(self.cluster.site, self.cluster.way), is_old=False)
        twin.name, twin.label, twin.log = self.victim.name, "the twin", twin.log.with_name("twin.log")
        twin.flags = self.victim.flags
        twin.start()
        time.sleep(8)
        self.end([twin], SIGKILL)
        return Excuse()


def always(way: Way) -> bool:
    return True


def has_network(way: Way) -> bool:
    return not way.is_local


def uses_dns(way: Way) -> bool:
    return way.uses_dns


@dataclass(frozen=True)
class Fault:
    play: Callable[[Stage], Excuse]
    applies: Callable[[Way], bool] = always
    equip: Callable[[Cluster], None] = lambda cluster: None
    suits_mixed: bool = True  # False if it would hit the nodes of the previous release too, or needs their help


def outages(seconds: int) -> dict[str, Fault]:
    """A link must survive the short form, and may end in the long one."""
    faults = {
        "cut_pair": Fault(partial(Stage.cut_pair, seconds=seconds), has_network),
        "cut_direction": Fault(partial(Stage.cut_pair, seconds=seconds, is_outward=False), has_network),
        "cut_node": Fault(partial(Stage.cut_node, seconds=seconds), has_network),
        "cut_inward": Fault(partial(Stage.cut_node, seconds=seconds, is_outward=False), has_network),
        "cut_outward": Fault(partial(Stage.cut_node, seconds=seconds, is_inward=False), has_network),
        "cut_connection": Fault(partial(Stage.cut_connection, seconds=seconds)),
        "pause": Fault(partial(Stage.pause, seconds=seconds)),
        "relay": Fault(partial(Stage.restart_relay, seconds=seconds), has_network, Cluster.add_relays),
    }
    return {f"{name}_{seconds}s": fault for name, fault in faults.items()}


FAULTS = outages(2) | outages(6) | {
    "reset_connection": Fault(partial(Stage.cut_connection, seconds=2, verdict="reject with tcp reset")),
    "pause_machine": Fault(partial(Stage.pause, seconds=6, is_whole_machine=True), has_network),
    "restart_one": Fault(partial(Stage.restart_some, count=1, number=SIGTERM)),
    "restart_two": Fault(partial(Stage.restart_some, count=2, number=SIGTERM)),
    "kill_one": Fault(partial(Stage.restart_some, count=1, number=SIGKILL)),
    "kill_two": Fault(partial(Stage.restart_some, count=2, number=SIGKILL)),
    "power_loss": Fault(Stage.power_loss, has_network),
    "restart_without_seed": Fault(Stage.restart_without_seed),
    "stop_in_cut": Fault(partial(Stage.stop_in_cut, is_passing=False), has_network),
    "stop_in_cut_6s": Fault(partial(Stage.stop_in_cut, is_passing=True), has_network, Cluster.add_slack_to_stops),
    "stop_in_pause": Fault(partial(Stage.stop_in_pause, is_passing=False), suits_mixed=False),
    "stop_in_pause_6s": Fault(partial(Stage.stop_in_pause, is_passing=True), always, Cluster.add_slack_to_stops, False),
    "stop_beside_pause": Fault(Stage.stop_beside_pause, equip=Cluster.add_slack_to_stops),
    "stop_while_paused": Fault(Stage.stop_while_paused, equip=Cluster.add_slack_to_stops),
    "lose_database": Fault(Stage.lose_database, has_network, Cluster.add_database, suits_mixed=False),
    "all_lose_database": Fault(Stage.all_lose_database, has_network, Cluster.add_database, suits_mixed=False),
    "start_in_cut": Fault(Stage.start_in_cut, has_network),
    # Without a route for multicast, a node with gossip refuses to start.
    "start_before_network": Fault(Stage.start_before_network, lambda way: has_network(way) and way.name != "gossip"),
    "dns_slow_one": Fault(partial(Stage.dns_slow, count=1), uses_dns),
    "dns_slow_two": Fault(partial(Stage.dns_slow, count=2), uses_dns),
    "dns_first_dead": Fault(partial(Stage.dns_dead, count=1), uses_dns),
    "dns_silent": Fault(partial(Stage.dns_dead, count=2), uses_dns),
    "dns_failing": Fault(Stage.dns_failing, uses_dns),
    "dns_empty": Fault(Stage.dns_empty, uses_dns),
    "epmd_restart": Fault(Stage.restart_epmd, lambda way: way.has_epmd),
    # Finding a neighbour's hardware address again can add a second to an outage.
    "network_1s": Fault(partial(Stage.restart_network, seconds=1), has_network),
    "network_6s": Fault(partial(Stage.restart_network, seconds=6), has_network),
    "unread_log": Fault(Stage.unread_log, equip=Cluster.add_log_readers),
    "hung_files": Fault(Stage.hung_files, equip=Cluster.add_tls),
    "cpu_limit_50": Fault(partial(Stage.cpu_limit, percent=50)),
    "cpu_limit_10": Fault(partial(Stage.cpu_limit, percent=10)),
    "twin": Fault(Stage.twin, has_network),
}
