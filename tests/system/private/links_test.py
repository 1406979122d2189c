"""Tests links between real programs on separate machines: changes of secrets, wrong and short cookies, and the peers
that cannot use the cookie key.

    links_test.py FOLDER [CASE…]

FOLDER has old/ and new/, each with `mesh` and witness.so of that release. The cases run side by side, each in a process
with its own network. links_test.sh prepares all this.
"""
import multiprocessing
import os
import re
import select
import socket
import subprocess
import sys
import threading
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from itertools import cycle
from pathlib import Path
from signal import SIGTERM

from machines import COOKIE, HUB, PATIENCE_S, Machine, Node, enter_private_network, ip, launch, run, until
from probes.packets import Capture

FOLDER = Path(sys.argv[1])
OLD, NEW = FOLDER / "old", FOLDER / "new"
MESH = str(NEW / "mesh")
STAND_IN = Path(__file__).resolve().parent.parent / "beam/elixir/mesh_peer.exs"
TOKEN, OTHER_COOKIE, ALLOW_PLAIN = "the-token-of-the-test-of-links", "another-cookie-that-is-long", "--allow-plain"
MARK = "confidential"
IDS = [f"{MARK}-{number}" for number in range(24)]  # enough for each node to have some
REPORT_S = 30  # a refusal is reported at once; this leaves room for a busy machine


# ---- Machines ----

def write_secret(name: str, text: str) -> None:
    Path(name).touch(0o600)
    Path(name).write_text(text)


def equip(machine: Machine) -> None:
    """Adds the route that gossip needs, and an epmd that ends with the case, unlike one that a node starts."""
    def listens() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex((machine.host, 4369)) == 0

    ip(machine.enter, f"route add default via {HUB}")
    launch(Path("epmd.out"), *machine.enter, MESH, "epmd")
    until("epmd listens", listens)


def attempt(*words: str) -> tuple[int, str]:
    done = subprocess.run(words, capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    return done.returncode, done.stdout + done.stderr


def certificate_flags(machine: Machine) -> list[str]:
    return [f"--tls-cert={machine.host}.pem", f"--tls-key={machine.host}.key", "--tls-ca=ca.pem"]


class Member(Node):
    """A C node of either release."""

    def __init__(self, index: int, release: Path = NEW) -> None:
        super().__init__(index, str(release / "mesh"), Path.cwd(), [], TOKEN)
        self.module = release / "witness.so"
        equip(self)

    def begin(self, peers: list[Node], *flags: str) -> None:
        self.flags = ["--capability=game", "--http-token-file=token", "--spin-us=0", f"--drain-ms={PATIENCE_S}000",
                      f"--workers={os.environ.get('MESH_TEST_WORKERS') or 2}", *flags]
        self.start(peers)

    def await_ring(self, size: int) -> None:
        until(f"{self.name} serves among {size}",
              lambda: self.ring_size("game") == size and self.ask("/health")[0] == 200)

    def call(self, process: str) -> tuple[str, int]:
        """Returns the node of the process, and the number of calls that it has counted."""
        status, reply = self.ask(f"/call/game/Witness/{process}", ["add"], PATIENCE_S * 1000)
        assert status == 200, f"a call through {self.name} has failed with {status}: {reply}"
        return reply[0], reply[3]

    def count(self, name: str) -> int:
        return int(self.ask("/stats")[1]["cluster"][name])

    def await_health(self, phrase: str) -> None:
        until(f"/health of {self.name} says '{phrase}'", lambda: phrase in str(self.ask("/health")[1]),
              patience_s=REPORT_S)

    def assert_never_serves(self) -> None:
        self.await_health("refuses this node")
        assert self.ask("/call/game/Witness/any", ["add"], 100)[0] != 200
        assert "is ready" not in self.log.read_text() and self.count("nodes") == 0

    def assert_names_the_setting(self, peer: str) -> None:
        def doctor_reports() -> bool:
            code, said = attempt(MESH, "doctor", f"--node={self.name}", f"--cookie={self.cookie}")
            return code == 1 and re.search(f"(?s)plain peer.*{peer}.*allow-plain", said) is not None

        until(f"{self.name} logs the setting", lambda: re.search(f"{peer}.*allow-plain", self.log.read_text()),
              patience_s=REPORT_S)
        until(f"mesh doctor reports {peer}", doctor_reports, 0.2, REPORT_S)


class Elixir(Machine):
    """A BEAM node with the stand-in for Elixir Mesh."""

    def __init__(self, index: int) -> None:
        super().__init__(index, Path("elixir.log"))
        self.name = f"elixir@{self.host}"
        equip(self)

    def begin(self, flags: str = "") -> None:
        command = ["setpriv", "--pdeathsig", "KILL", *self.enter, "elixir", "--name", self.name, "--cookie", COOKIE,
                   "--erl", f"+S 1 +sbwt none -start_epmd false {flags}", str(STAND_IN)]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        assert self.read() == "ready"
        assert self.evaluate("Mesh.Supervisor.start()") == ":ok"

    def read(self) -> str:
        assert self.process.stdout is not None
        while select.select([self.process.stdout], [], [], PATIENCE_S)[0] and (line := self.process.stdout.readline()):
            if line.startswith(b"= "):
                return line[2:].decode().strip()
        raise TimeoutError(f"{self.name} does not answer")

    def evaluate(self, code: str) -> str:
        assert self.process.stdin is not None
        self.process.stdin.write(f"{code}\n".encode())
        return self.read()

    def gossip(self) -> None:
        """Sends the heartbeats of libcluster's strategy Gossip."""
        assert self.evaluate(
            '{:ok, socket} = :gen_udp.open(0); packet = "heartbeat::" <> :erlang.term_to_binary(%{node: node()}); '
            "elem(:timer.apply_interval(200, :gen_udp, :send, [socket, {233, 252, 1, 32}, 45892, packet]), 0)") == ":ok"

    def assert_calls(self, node: Member) -> None:
        node.await_ring(1)
        until("Elixir knows the C node", lambda: node.name in self.evaluate("Mesh.nodes_for(:game)"))
        reply = self.evaluate(
            f'Mesh.call(%Mesh.Request{{module: Witness, id: "{IDS[0]}", payload: ["add"], capability: :game}})')
        assert reply.startswith("{:ok, ") and node.name in reply, reply


class Cluster:
    """Three nodes that list each other."""

    def __init__(self, *flags: str) -> None:
        self.members = [Member(index) for index in range(3)]
        self.entries = self.members  # the nodes that get calls, as behind a load balancer
        self.lock = threading.Lock()  # is held during a call, so that none is on its way to a node that stops
        for member in self.members:
            member.begin([*self.members], *flags)
        self.await_all()

    def await_all(self) -> None:
        for member in self.members:
            member.await_ring(len(self.members))

    def restart_each(self, cookie: str, flags_of: Callable[[Member], list[str]] = lambda _: []) -> None:
        for member in self.members:
            with self.lock:
                self.entries = [other for other in self.members if other is not member]
            member.end(SIGTERM)
            member.cookie = cookie
            member.begin([*self.members], *flags_of(member))
            self.await_all()

    def total(self, name: str) -> int:
        return sum(member.count(name) for member in self.members)

    @contextmanager
    def called(self) -> Iterator[None]:
        """Makes calls meanwhile. None may fail, and each process must keep its count."""
        done, counts = threading.Event(), Counter[str]()

        def call_until_done() -> None:
            for turn, process in enumerate(cycle(IDS)):
                with self.lock:
                    counts[process] += 1
                    _, count = self.entries[turn % len(self.entries)].call(process)
                assert count == counts[process], f"{process} has counted {count} of {counts[process]} calls"
                if done.wait(0.01):
                    return

        with ThreadPoolExecutor(1) as pool:
            caller = pool.submit(call_until_done)
            try:
                until("each process has a state", lambda: len(counts) == len(IDS) or caller.done())
                yield
                total = counts.total()
                until("each state is checked again", lambda: counts.total() > total + len(IDS) or caller.done())
            finally:
                done.set()
            caller.result()


def is_readable(capture: Capture, one: Machine, other: Machine) -> bool:
    return " and ".join(sorted([one.host, other.host])) in capture.find(MARK)


# ---- Cases ----

def the_cookie_changes_without_a_failed_call() -> None:
    cluster = Cluster()
    with cluster.called():
        cluster.restart_each(OTHER_COOKIE, lambda _: [f"--old-cookie={COOKIE}"])
        assert cluster.total("old_cookie_links") == 0
        cluster.restart_each(OTHER_COOKIE)


def certificates_come_and_go_without_a_failed_call() -> None:
    cluster = Cluster()
    run(MESH, "certificates", *(member.host for member in cluster.members))
    with cluster.called():
        cluster.restart_each(COOKIE, lambda member: [*certificate_flags(member), ALLOW_PLAIN])
        assert cluster.total("plain_links") == 0
        cluster.restart_each(COOKIE, certificate_flags)
        cluster.restart_each(COOKIE, lambda member: [*certificate_flags(member), ALLOW_PLAIN])
        cluster.restart_each(COOKIE)


def only_the_cookie_admits_nodes_and_commands() -> None:
    first, stranger = Member(0), Member(1)
    first.begin([])
    first.await_ring(1)
    stranger.cookie = OTHER_COOKIE
    stranger.begin([first])
    stranger.assert_never_serves()
    assert first.count("connections") == 0 and "the cookies differ" in stranger.log.read_text()

    command = [*stranger.enter, MESH, "call", "game", "Witness", MARK, '["add"]', f"--node={first.name}",
               f"--timeout-ms={PATIENCE_S}000", "--cookie-file=cookie"]
    capture = Capture()
    for cookie, expected_code, expected in (COOKIE, 0, first.name), (OTHER_COOKIE, 1, "cookie"):
        write_secret("cookie", cookie)
        code, said = attempt(*command)
        assert code == expected_code and expected in said, said
    assert not capture.find(MARK)


def a_short_cookie_is_refused() -> None:
    machine = Machine(0, Path("machine.log"))
    write_secret("short", "fifteen-bytes..")
    for line in "cookie: fifteen-bytes..", "cookie-file: short":
        write_secret("mesh.yml", f"name: n@{machine.host}\n{line}\nno-epmd: true\nport: 4370\n")
        for command, expected in {"run --config": 2, "check-config --strict": 2, "check-config": 0}.items():
            code, said = attempt(*machine.enter, MESH, *command.split(), "mesh.yml")
            assert code == expected and re.search("mesh.yml:2: .*at least 16 bytes.*allow-plain", said), (code, said)
            assert "fifteen" not in said
        write_secret("mesh.yml", Path("mesh.yml").read_text() + "allow-plain: true\n")
        run(*machine.enter, MESH, "check-config", "--strict", "mesh.yml")


def assert_refused_on_each_path(peer: str, dialled: Member, dial: Callable[[], object]) -> None:
    """The peer runs and gossips, and cannot encrypt. `dial` makes sure that it dials the node `dialled`."""
    listing, hearing = Member(2), Member(3)
    listing.begin([], f"--connect={peer}")
    hearing.begin([], "--gossip")
    for member in listing, hearing:
        member.assert_names_the_setting(peer)
        member.assert_never_serves()
        member.end(SIGTERM)
    dialled.begin([])
    dialled.await_ring(1)
    dial()
    dialled.assert_names_the_setting(peer)
    assert dialled.count("nodes") == 0
    dialled.end(SIGTERM)


def a_plain_beam_node_needs_allow_plain() -> None:
    elixir, member = Elixir(0), Member(1)
    elixir.begin()
    elixir.gossip()
    assert_refused_on_each_path(elixir.name, member, lambda: elixir.evaluate(f'Node.connect(:"{member.name}")'))
    member.begin([], f"--connect={elixir.name}", ALLOW_PLAIN)
    elixir.assert_calls(member)
    assert member.count("plain_links") == 1


def a_starting_node_awaits_the_gossip_of_a_beam_node_that_has_dialled() -> None:
    """libcluster dials a node as soon as it hears it, but may send its own next heartbeat only 5 s later."""
    elixir, member = Elixir(0), Member(1)
    elixir.begin()
    elixir.evaluate(f':timer.apply_interval(200, Node, :connect, [:"{member.name}"])')
    member.begin([], "--gossip")
    member.await_health(f"{elixir.name} has dialled")
    elixir.gossip()
    member.assert_never_serves()


def a_beam_node_joins_with_certificates() -> None:
    elixir, member = Elixir(0), Member(1)
    run(MESH, "certificates", elixir.host, member.host)
    elixir.begin(f"-proto_dist inet_tls -ssl_dist_optfile {Path.cwd()}/{elixir.host}.conf")
    capture = Capture()
    member.begin([], f"--connect={elixir.name}", *certificate_flags(member))
    elixir.assert_calls(member)
    assert not capture.find(MARK)


def the_previous_release_needs_allow_plain_and_others_still_encrypt() -> None:
    old, first, second = Member(0, OLD), Member(1), Member(4)
    old.begin([first], "--gossip")
    old.await_ring(1)
    assert_refused_on_each_path(old.name, first, lambda: None)
    members, capture = [old, first, second], Capture()
    for member in first, second:
        member.begin([*members], ALLOW_PLAIN)
    for member in members:
        member.await_ring(len(members))
    until("each node has a process", lambda: len({first.call(process)[0] for process in IDS}) == len(members))
    assert is_readable(capture, first, old) and not is_readable(capture, first, second)
    assert first.count("plain_links") == 1


CASES = [certificates_come_and_go_without_a_failed_call, the_cookie_changes_without_a_failed_call,
         only_the_cookie_admits_nodes_and_commands, a_short_cookie_is_refused, a_plain_beam_node_needs_allow_plain,
         a_starting_node_awaits_the_gossip_of_a_beam_node_that_has_dialled, a_beam_node_joins_with_certificates,
         the_previous_release_needs_allow_plain_and_others_still_encrypt]


def play(case: Callable[[], None]) -> None:
    (FOLDER / case.__name__).mkdir()
    os.chdir(FOLDER / case.__name__)
    write_secret("token", TOKEN)
    enter_private_network()
    try:
        case()
    except Exception:
        for log in sorted(Path().glob("*.log")):
            print(f"--- {case.__name__}: {log}", *log.read_text().splitlines()[-20:], sep="\n")
        raise


def main() -> int:
    processes = [multiprocessing.Process(target=play, args=(case,), name=case.__name__)
                 for case in CASES if case.__name__ in sys.argv[2:] or not sys.argv[2:]]
    for process in processes:
        process.start()
    for process in processes:
        process.join()
        print("FAILED " if process.exitcode else "ok     ", process.name, flush=True)
    return 0 if processes and not any(process.exitcode for process in processes) else 1


if __name__ == "__main__":
    sys.exit(main())
