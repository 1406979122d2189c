"""While one subject and the anonymous clients press on each limit in turn, 100 other users must all be served.

cli_shares_test.py MESH PLAZA [CASE...]    PLAZA: plaza.c as a shared object

Each case gets a node of its own. It shows that its limit is reached, and keeps it so while the others are served.
"""

import itertools
import resource
import select
import socket
import struct
import sys
from collections.abc import Callable
from contextlib import suppress

from plaza import (
    PATIENCE_S,
    PROXY,
    PUBLIC,
    Client,
    call,
    frozen,
    metric,
    node,
    record_recovery,
    start_proxy,
    token,
    wait_until,
)

MESH, PLAZA, *CHOSEN = sys.argv[1:]
GREEDY = ("ada", "")
USERS, AT_ONCE = 100, 4
CONNECTIONS = 32
EXPECT = "Expect: 100-continue\r\n"
Case = Callable[[], None]
cases: list[tuple[Case, dict[str, int]]] = []


def case(**settings: int) -> Callable[[Case], None]:
    return lambda run: cases.append((run, {"public_max_connections": CONNECTIONS} | settings))


def refused(reason: str) -> int:
    return metric(f'public_refused_total{{reason="{reason}"}}')


def reached(limit: str) -> int:
    return metric(f'socket_limit_reached_total{{limit="{limit}"}}')


def others_are_served(press: Callable[[str], object] = lambda _: None, body: str = "") -> None:
    """Each user makes a request, joins and pushes, without a retry. The greedy clients press again in between."""
    for first in range(0, USERS, AT_ONCE):
        users = [Client(f"user{first + i}").post("hello", body) for i in range(AT_ONCE)]
        for subject in GREEDY:
            press(subject)
        for user in users:
            assert user.status() == 200
            assert user.upgrade() == 101
            assert user.push("phx_join").reply() == "ok"
            assert user.push("hello").reply() == "ok"
            user.close()
    assert Client("").send("GET /health HTTP/1.1\r\nHost: a\r\n\r\n").status() == 200


def hold(subject: str, body: str = "", port: int = PUBLIC) -> Client | None:
    """Returns the client of a request that the room holds, or None if the request is refused."""
    before = call("held")
    client = Client(subject, port=port).post("hold", body)
    wait_until(lambda: call("held") > before or select.select([client.socket], [], [], 0)[0])
    if call("held") > before:
        return client
    assert client.status() == 503
    client.close()
    return None


def fill(take: Callable[[str], object]) -> list[int]:
    """Returns how much each greedy tenant takes before it is refused."""
    return [next(count for count in range(1000) if not take(subject)) for subject in GREEDY]


def greedy_clients_recover() -> None:
    call("release")
    wait_until(lambda: all(Client(subject).post("hello").status() == 200 for subject in GREEDY))


def press_on_connections(press: Callable[[str], object]) -> None:
    for subject in GREEDY:
        for _ in range(2 * CONNECTIONS + 1):
            press(subject)
    wait_until(lambda: refused("evicted") > 0)
    others_are_served(press)


# ---- HTTP ----


@case()
def pending_requests() -> None:
    assert fill(hold) == [CONNECTIONS, CONNECTIONS // 2]
    assert refused("connections") == len(GREEDY)
    others_are_served(hold)
    greedy_clients_recover()
    record_recovery("pending public requests")


@case()
def anonymous_clients_alone_get_the_whole_port() -> None:
    assert all(hold("") for _ in range(CONNECTIONS))
    assert not hold("")
    others_are_served(hold)


@case()
def requests_of_clients_that_have_gone() -> None:
    def leave(subject: str) -> bool:
        client = hold(subject)
        if client:
            client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", call("held") % 4 == 0, 0))
            client.close()
        return client is not None

    half_closed = hold("bob")
    assert half_closed
    half_closed.socket.shutdown(socket.SHUT_WR)
    assert CONNECTIONS < fill(leave)[0] <= 2 * CONNECTIONS
    others_are_served(leave)
    assert refused("evicted") > 0
    greedy_clients_recover()
    assert half_closed.status() == 200


@case()
def idle_connections() -> None:
    kept = Client("bob")
    assert kept.post("hello").status() == 200
    press_on_connections(lambda subject: Client(subject).post("hello").status())
    assert kept.post("hello").status() == 200


@case()
def silent_connections() -> None:
    press_on_connections(Client)


@case(public_max_connections=2 * CONNECTIONS)
def silent_connections_beside_pending_requests() -> None:
    fill(hold)
    while hold("eve"):
        pass
    press_on_connections(Client)


@case()
def slow_heads_after_a_valid_request() -> None:
    press_on_connections(lambda subject: Client(subject).post("hello").send("POST /req").status())


@case()
def slow_bodies() -> None:
    def begin(subject: str) -> None:
        client = Client(subject)
        assert client.send(client.head("hello", 1, EXPECT)).status() in (100, 503)

    press_on_connections(begin)
    assert refused("connections") > 0


@case()
def slow_bodies_of_refused_requests() -> None:
    def begin(subject: str) -> None:
        client = Client(subject)
        client.send(client.head("hello", 0) + client.head("hello", 1, "Content-Encoding: gzip\r\n")).status()

    press_on_connections(begin)


@case()
def pipelined_requests_whose_responses_are_not_read() -> None:
    def ask(subject: str) -> None:
        client = Client(subject, is_narrow=True)
        client.send(4 * (client.head("large", 6) + "200000"))
        assert select.select([client.socket], [], [], PATIENCE_S)[0]

    press_on_connections(ask)
    assert refused("connections") > 0


@case()
def pipelined_invalid_tokens() -> None:
    def ask(_: str) -> None:
        client = Client("")
        client.send(20 * client.head("hello", 0, f"Authorization: Bearer {token('ada')[:-8]}AAAAAAAA\r\n"))
        with suppress(ConnectionError):
            client.input.peek(1)

    press_on_connections(ask)
    assert refused("signature") > 0


@case()
def pipelined_requests_take_turns() -> None:
    """The client with the shortest pipeline reaches the room first, from whichever end the loop begins."""
    clients = {100: Client("ada"), 1: Client("bob"), 99: Client("")}
    assert all(client.post("hello").status() == 200 for client in clients.values())
    with frozen():
        for count, client in clients.items():
            client.send(count * "GET / HTTP/1.1\r\nHost: a\r\n\r\n" + client.head("number", 0))
    for count, client in clients.items():
        assert [client.status() for _ in range(count + 1)] == count * [404] + [200]
    assert int(clients[1].body) == 1


@case(public_max_connections=256, socket_message_bytes=1 << 20)
def bytes_of_bodies() -> None:
    body = "1".ljust(1 << 20)
    assert [count // 8 for count in fill(lambda subject: hold(subject, body))] == [8, 4]  # about 64 and 32 MiB
    assert refused("connections") == 0
    others_are_served(body="1".ljust(10000))
    greedy_clients_recover()
    wait_until(lambda: hold(GREEDY[0], body))
    record_recovery("bodies over 1 KiB of pending public requests")


@case(max_sockets=8)
def behind_the_proxy() -> None:
    def leave(subject: str) -> bool:
        client = hold(subject, port=PROXY)
        if client:
            client.close()
        return client is not None

    if not start_proxy():
        print("skipped, since there is no nginx")
        return
    assert fill(leave)[0] >= CONNECTIONS
    assert any(Client("", port=PROXY).upgrade() == 503 for _ in range(20))
    for user in range(USERS):
        Client("", port=PROXY).upgrade()
        assert Client(f"user{user}", port=PROXY).post("hello").status() == 200


@case(socket_handshake_ms=3000)
def time_to_send_a_request() -> None:
    slow = [Client(subject) for subject in GREEDY]
    for client in slow:
        client.send(client.head("hello", 1))
    others_are_served()
    assert all(client.input.read() == b"" for client in slow)
    assert reached("socket_handshake_ms") >= len(slow)


@case(socket_message_bytes=1000)
def size_of_a_body() -> None:
    others_are_served(lambda subject: Client(subject).post("hello", "1".ljust(1001)).status())
    assert reached("socket_message_bytes") > 0


# ---- Sockets ----

MAIN, ASIDE = "town:Plaza:main", "town:Plaza:aside"
serials = itertools.count()


def connected(subject: str, is_narrow: bool = False) -> Client:
    client = Client(subject, is_narrow)
    assert client.upgrade() == 101
    return client


def joined(subject: str, address: str = MAIN, is_narrow: bool = False) -> Client:
    client = connected(subject, is_narrow)
    assert client.push("phx_join", address=address).reply() == "ok"
    return client


def press_on(limit: str, press: Callable[[str], object]) -> None:
    """Presses until the limit is reached, and then on while the others are served."""
    wait_until(lambda: [press(subject) for subject in GREEDY] and reached(limit) > 0)
    others_are_served(press)


def opens(subject: str) -> bool:
    client = Client(subject)
    if client.upgrade() == 101:
        return True
    client.close()
    return False


@case(max_sockets=USERS + 20)
def number_of_sockets() -> None:
    assert all(opens("") for _ in range(USERS + 20))
    assert fill(opens) == [32, 0]
    assert reached("max_subject_sockets") > 0
    staying = [joined(f"guest{i}") for i in range(USERS)]
    others_are_served(opens)
    assert all(user.push("hello").reply() == "ok" for user in staying)


@case(socket_calls=1, max_subject_sockets=100)
def pushes_of_sockets_that_have_gone() -> None:
    crowd = [joined(subject) for subject in GREEDY for _ in range(50)]
    before = reached("socket_calls")
    for client in crowd:
        client.push("hold").close()
    wait_until(lambda: reached("socket_calls") >= before + len(crowd))
    others_are_served(lambda subject: connected(subject).push("phx_join").close())
    greedy_clients_recover()
    assert all(joined(subject) for subject in GREEDY)


@case(socket_total_queue_bytes=2 << 20, max_subject_sockets=1000)
def memory_of_all_queues() -> None:
    slow = joined("bob", is_narrow=True).push("large", 100000).push("large", 100000)
    press_on("socket_total_queue_bytes", lambda subject: joined(subject, is_narrow=True).push("large", 300000))
    assert [slow.reply(), slow.reply(), slow.push("hello").reply()] == 3 * ["ok"]


@case(socket_queue_bytes=10000, max_subject_sockets=1000)
def queue_of_a_socket() -> None:
    def flood(subject: str) -> None:
        address = f"{ASIDE}{next(serials)}"
        joined(subject, address, is_narrow=True).push("flood", [30, 10000], address)

    press_on("socket_queue_bytes", flood)


@case(socket_backlog_bytes=20000)
def backlog_of_events() -> None:
    def flood(subject: str) -> None:
        address = f"{ASIDE}{next(serials)}"
        client = joined(subject, address)
        client.push("flood", [100, 9000], address).reply()
        client.close()
        assert listener.push("flood", [1, 1]).reply() == "ok"  # fails once its join is lost

    listener = joined("bob")
    press_on("socket_backlog_bytes", flood)


@case(socket_rate=1, socket_topics=1, socket_message_bytes=1000)
def rate_joins_and_size_of_messages() -> None:
    def overdo(subject: str) -> None:
        client = joined(subject)
        assert client.push("phx_join", address=ASIDE).reply() == "socket_topics"
        wait_until(lambda: client.push("hello").reply() == "socket_rate")
        assert client.push("hello", 1000 * "x").reply() == "closed"
        client.close()

    others_are_served(overdo)


@case(socket_join_ms=3000, socket_heartbeat_ms=3000)
def silent_sockets() -> None:
    silent = [*map(connected, GREEDY), *map(joined, GREEDY)]
    others_are_served(connected)
    assert all(client.reply() == "closed" for client in silent)
    assert reached("socket_join_ms") > 0 and reached("socket_heartbeat_ms") > 0


# ---- The node's own limits ----


def aside(subject: str, name: str) -> Client:
    """Makes a request to a new process."""
    client = Client(subject)
    client.room = str(next(serials))
    return client.post(name)


@case(max_threads=1)
def threads_of_blocking_functions() -> None:
    """The only thread finishes a function whenever the test permits it."""

    def block(subject: str) -> Client:
        before = metric('limit_reached_total{limit="max_threads"}')
        client = aside(subject, "block")
        wait_until(lambda: metric('limit_reached_total{limit="max_threads"}') > before)
        return client

    aside("ada", "block")
    wait_until(lambda: call("blocked") == 1)
    for subject in 12 * GREEDY:
        block(subject)
    user = block("bob")
    for _ in range(1 + 2 * (len(GREEDY) + 1)):
        call("permit")
    assert user.status() == 200
    for _ in 12 * GREEDY:
        call("permit")


@case(max_processes=16)
def new_processes() -> None:
    others_are_served(lambda subject: aside(subject, "hello").status())


def descriptors_suffice() -> None:
    """With the default limits, sockets, pending requests and the reserve of connections fit in together."""
    files, most = 1024, resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if most < 2 * files:
        print("skipped, since the limit on open files is low")
        return
    resource.setrlimit(resource.RLIMIT_NOFILE, (2 * files, most))
    with node(MESH, PLAZA, {"workers": 1, "socket_join_ms": 600000}, files) as log:
        assert all(opens("") for _ in range(files // 4))
        for _ in range(files // 2):
            Client("ada").post("hold")
        wait_until(lambda: call("held") == files // 2)
        assert all(Client("").post("hello").status() == 200 for _ in range(files // 4))
        others_are_served()
        assert "open files" not in log.read_text()


# ---- The log ----


def refusals_are_logged() -> None:
    with node(MESH, PLAZA, {}) as log:
        member = Client("ada")
        assert member.upgrade() == 101
        for _ in range(3):
            assert Client("ada").upgrade("Origin: https://example.org\r\n") == 403
            assert Client("").upgrade(f"Authorization: Bearer {token('ada')}.\r\n") == 401
            assert Client("ada").post("hello", '{"secret":1,"secret":2}').status() == 400
            assert member.push("phx_join", address="town:Vault:secret").reply() == "unauthorized"
        wanted = ("the first: https://example.org;", "socket: HTTP_TOKEN", "request: MESH_E", "push: unauthorized")
        wait_until(lambda: all(text in log.read_text() for text in wanted))
        assert log.read_text().count("refused a") == len(wanted)
        assert not any(text in log.read_text() for text in ("secret", *token("ada").split(".")))


def main() -> None:
    for run, settings in cases:
        if not CHOSEN or run.__name__ in CHOSEN:
            print(run.__name__, flush=True)
            with node(MESH, PLAZA, settings):
                run()
    if not CHOSEN:
        descriptors_suffice()
        refusals_are_logged()


main()
