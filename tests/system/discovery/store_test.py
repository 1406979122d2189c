"""Tests nodes that find each other through PostgreSQL, each on a machine of its own. node_table_test.c has the timing.
    store_test.py FOLDER MESH MODULE CASE    with the server of tests/support/postgres.sh in FOLDER/pg
"""
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

from machines import COOKIE, PATIENCE_S, Machine, enter_private_network, launch, run, until

FOLDER = Path(sys.argv[1])
MESH, MODULE, CASE = sys.argv[2:]
SERVER = FOLDER / "pg"
NODE_ROWS = "SELECT count(*) FROM mesh_rows WHERE part = 19 AND position('{}' IN value) > 0"  # STORE_NODE


def url(database: str = "postgres", user: str = "mesh", port: int = 5432) -> str:
    return f"postgresql:///{database}?host={SERVER}&user={user}&port={port}"


def sql(statements: str) -> str:
    return run("psql", "-XAtq", "-v", "ON_ERROR_STOP=1", url(), "-c", statements).decode().strip()


def control_server(*words: str) -> None:
    run("runuser", "-u", "postgres", "--", "pg_ctl", "-D", SERVER / "data", "-l", SERVER / "log", "-s", "-w",
        "-o", f"-k {SERVER} -c listen_addresses=''", *words)


def start_pool() -> str:
    """Returns the address of the store behind pgbouncer, for a role that has only data rights."""
    sql("CREATE ROLE clerk LOGIN; REVOKE CREATE ON SCHEMA public FROM PUBLIC;"
        "GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO clerk")
    (SERVER / "pool.ini").write_text(
        f"[databases]\npostgres = host={SERVER} user=clerk pool_mode=transaction\n[pgbouncer]\nlisten_addr =\n"
        f"listen_port = 6432\nunix_socket_dir = {SERVER}\nauth_type = any\nserver_login_retry = 0.1\n")
    launch(FOLDER / "pool.log", "--reuid=postgres", "pgbouncer", SERVER / "pool.ini")
    until("pgbouncer listens", (SERVER / ".s.PGSQL.6432").exists)
    return url(user="clerk", port=6432)


class Pod(Machine):
    """A machine with one node. The default name has a host that no other machine can resolve."""
    count = 0

    def __init__(self, name: str = "") -> None:
        Pod.count += 1
        self.log = FOLDER / f"pod{Pod.count}.log"
        super().__init__(Pod.count, self.log)
        self.name = name or f"app@pod-{self.index}.invalid"
        self.process: "subprocess.Popen[bytes] | None" = None

    def start(self, store: str, *flags: str, cookie: str = COOKIE) -> "Pod":
        ports = [] if any(flag.startswith("--port") for flag in flags) else ["--port=4370"]
        self.process = launch(self.log, *self.enter, MESH, "run", "--name", self.name, "--cookie", cookie, "--no-epmd",
                              "--store", store, "--workers=1", "--module", MODULE, "--capability=accounts", *ports,
                              *flags)
        return self

    def end(self, number: signal.Signals) -> None:
        assert self.process is not None
        self.process.send_signal(number)
        assert self.process.wait(PATIENCE_S) == (0 if number == signal.SIGTERM else -number)

    def has_logged(self, pattern: str) -> bool:
        return re.search(pattern, self.log.read_text()) is not None

    def await_log(self, pattern: str) -> None:
        until(f"{self.log.name} has '{pattern}'", lambda: self.has_logged(pattern))

    def peers(self) -> set[str]:
        events = re.findall(r" (connected|disconnected) peer=(\S+)", self.log.read_text())
        last = {peer: event for event, peer in events}
        return {peer for peer, event in last.items() if event == "connected"}

    def has_row(self) -> bool:
        return sql(NODE_ROWS.format(self.name)) != "0"


def await_cluster(pods: list[Pod]) -> None:
    for pod in pods:
        others = {other.name for other in pods} - {pod.name}
        until(f"{pod.log.name} has all peers", lambda: pod.peers() >= others)
        pod.await_log("is ready")


def joining() -> None:
    first = Pod().start(url())
    first.await_log("is ready; connected to 0")
    first.end(signal.SIGTERM)

    # The nodes have no epmd, no common port, and no name that the others can resolve.
    store = start_pool()
    pods = [pod.start(store, f"--port={4400 + pod.index}") for pod in (Pod(), Pod(), Pod())]
    await_cluster(pods)
    assert not any(pod.has_logged("WARN|ERROR") for pod in pods)

    # Commands add no row, and show none.
    count = sql(NODE_ROWS.format("@"))
    for command in ["ids", "accounts"], ["check", MODULE], ["export"], ["export", "--with-types"]:
        assert not re.search(b"app@|nodes", run(MESH, *command, "--store", store)), command
    assert int(sql(NODE_ROWS.format("@"))) <= int(count)

    # A shell with the nodes' file joins them, and takes none of their shards.
    config = FOLDER / "cluster.yml"
    config.write_text(f"store: {store}\nmodules: [{MODULE}]\ncapabilities: [accounts]\nno-epmd: true\nport: 4370\n")
    desk = Pod()
    shown = run(*desk.enter, MESH, "shell", "--config", config, "--name", desk.name, "--cookie", COOKIE, "--wait-for=3",
                stdin=b"Mesh.nodes_for(:accounts)\n").decode()
    assert "app@" in shown and desk.name not in shown, shown

    control_server("stop")
    late = Pod().start(store, "--wait-for-store")
    late.await_log("waiting for the store")
    until("a node notices the outage", lambda: any(pod.has_logged("cannot read the store") for pod in pods))
    control_server("start")
    await_cluster([*pods, late])
    assert not any(pod.has_logged(f"disconnected peer=(?!{desk.name})") for pod in pods)


def stale_names() -> None:
    """DNS leads each name to a node of the cluster, or to a silent address."""
    pods = [Pod(f"app@stale-{index}.test") for index in range(3)]
    hosts = FOLDER / "hosts"
    hosts.write_text(f"{pods[1].host} stale-0.test\n{pods[0].host} stale-1.test\n10.77.0.250 stale-2.test\n")
    run("mount", "--bind", hosts, "/etc/hosts")
    await_cluster([pod.start(url()) for pod in pods])
    pods[2].end(signal.SIGKILL)
    pods[2] = Pod(pods[2].name).start(url())
    await_cluster(pods)


def rolling() -> None:
    """A cluster gives up its list of peers one node at a time."""
    pods = [Pod(), Pod()]
    for pod in pods:
        pod.name = f"app@{pod.host}"
    await_cluster([pod.start(url(), *(f"--connect={peer.name}" for peer in pods)) for pod in pods])
    for index, old in enumerate(pods):
        old.end(signal.SIGTERM)
        pods[index] = Pod().start(url())  # the remaining node neither lists nor remembers this name
        await_cluster(pods)
        assert not pods[index].has_logged("is ready; connected to 0")


def authorities() -> None:
    """Each node has the cookie, and a certificate that only it trusts. The later one must not serve."""
    for verdict in "is ready; connected to 0", "refused by a configured peer":
        pod = Pod()
        pod.name = f"app@{pod.host}"
        certificate, key = FOLDER / f"{pod.host}.pem", FOLDER / f"{pod.host}.key"
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
            f"/CN={pod.host}", "-addext", f"subjectAltName=IP:{pod.host}", "-out", certificate, "-keyout", key)
        pod.start(url(), f"--tls-cert={certificate}", f"--tls-key={key}", f"--tls-ca={certificate}")
        pod.await_log(verdict)
    assert not pod.has_logged("is ready")


def apart() -> None:
    production = [Pod().start(url()), Pod().start(url())]
    await_cluster(production)
    sql("CREATE DATABASE copy")
    run("psql", "-Xq", url("copy"), stdin=run("pg_dump", url()))

    staging, foreign, cut = Pod(), Pod(), Pod()
    for pod in production:
        pod.filter([f"ip saddr {staging.host} counter", f"ip saddr {cut.host} drop"])
    staging.start(url("copy"))
    foreign.start(url(), cookie="the-cookie-of-another-cluster")
    for pod in staging, foreign:
        pod.await_log("is ready; connected to 0")
    assert foreign.has_row()
    assert not foreign.has_logged("refused by a configured peer|discovery timed out")
    for pod in production:
        assert b"counter packets 0 " in run(*pod.enter, "nft", "list", "ruleset")
        assert len(pod.peers()) == 1

    cut.filter([f"ip saddr {pod.host} drop" for pod in production])
    cut.start(url()).await_log("waiting for discovery before serving")
    assert not cut.has_logged("is ready")
    for pod in *production, cut:
        pod.filter([])
    await_cluster([*production, cut])


def main() -> None:
    os.chdir(SERVER)
    enter_private_network()
    try:
        {case.__name__: case for case in (joining, stale_names, rolling, authorities, apart)}[CASE]()
    except BaseException:
        for log in sorted(FOLDER.glob("*.log")):
            print(f"---- {log.name}\n{log.read_text()[-3000:]}")
        raise


main()
