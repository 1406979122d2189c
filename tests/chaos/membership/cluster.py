"""The machines and nodes of one case."""
import os
import random
import re
import signal
import socket
import subprocess
import time
from dataclasses import dataclass
from datetime import datetime, timezone
from pathlib import Path

import database
from machines import COOKIE, HUB, Machine, enter_private_network, ip, launch, request, run, until
from name_server import RESOLV_CONF, NameServers
from surroundings import LogReader, Relay, cover
from ways import DOMAIN, Way

EPMD_PORT, LINK_PORT, HTTP_PORT = 4369, 4370, 8080
TOKEN = "the-token-of-the-membership-scenario"
STOP_S = 10
CALL_S = 2  # the timeout of each request
DRAIN_S = 5  # the default of --drain-ms
# Dials each node every second, like libcluster's Epmd. A ping also ends a link whose other end is gone.
BEAM_DIALS = "[spawn(fun Dial() -> net_adm:ping(N), timer:sleep(1000), Dial() end) || N <- [{}]]."


class Violation(Exception):
    pass


def tell(event: str) -> None:
    """Adds to the case's story, with the time as in the nodes' logs."""
    print(datetime.now(timezone.utc).isoformat(timespec="milliseconds")[:-6] + "Z", event, flush=True)


@dataclass(frozen=True)
class Kit:
    """The files that all cases share, in a folder that the nodes' user can read."""

    folder: Path

    def mesh(self, is_old: bool) -> Path:
        return self.folder / ("old" if is_old else "mesh")

    def module(self, is_old: bool) -> Path:
        return self.mesh(is_old).with_suffix(".so")

    @property
    def token(self) -> Path:
        return self.folder / "token"

    @property
    def database(self) -> Path:
        return self.folder / "database"

    @property
    def is_mixed(self) -> bool:
        return self.mesh(is_old=True).exists()

    @property
    def user(self) -> int:
        return self.token.stat().st_uid

    @property
    def as_user(self) -> list[str]:
        return ["setpriv", f"--reuid={self.user}", f"--regid={self.user}", "--clear-groups"]


class Site:
    """The network of a case, with its name servers. The process must have its own mount and PID namespaces."""

    def __init__(self, kit: Kit, files: Path, logs: Path, choose: random.Random, slack_s: int) -> None:
        self.kit, self.files, self.logs, self.choose = kit, files, logs, choose
        self.slack_s = slack_s  # is added to each deadline
        self.workers = os.environ.get("MESH_TEST_WORKERS") or choose.choice("1238")
        self.machines: list[Host] = []
        self.disturbances: list[str] = []  # evidence that the machine was too busy to stage the case as planned
        enter_private_network()
        cover("/etc/resolv.conf", files / "resolv.conf", RESOLV_CONF)
        cover("/etc/nsswitch.conf", files / "nsswitch.conf", "passwd: files\nhosts: files dns\n")
        self.dns = NameServers()


class Host(Machine):
    """A machine, with an epmd if the way of discovery has one."""

    def __init__(self, site: Site, way: Way) -> None:
        index = len(site.machines)
        self.site, self.is_ipv6 = site, way.is_ipv6
        super().__init__(index, site.logs / "machines.log")
        self.epmd: "subprocess.Popen[bytes] | None" = None
        site.machines.append(self)
        if way.has_epmd:
            self.start_epmd()

    @property
    def address(self) -> str:
        """The address for links. HTTP always uses `host`."""
        return f"fd77::{11 + self.index}" if self.is_ipv6 else self.host

    def plug(self) -> None:
        super().plug()
        ip(self.enter, f"route add default via {HUB}", *[f"addr add {self.address}/64 dev eth0 nodad"] * self.is_ipv6)

    def start_epmd(self) -> None:
        def listens() -> bool:
            with socket.socket() as probe:
                return probe.connect_ex((self.host, EPMD_PORT)) == 0

        kit = self.site.kit
        self.epmd = launch(self.site.logs / "machines.log", *self.enter, *kit.as_user, kit.mesh(is_old=False), "epmd")
        until("epmd listens", listens, 0.02)

    def drop_from(self, others: "list[Host]") -> None:
        self.filter([f"{'ip6' if other.is_ipv6 else 'ip'} saddr {other.address} drop" for other in others])


class Member:
    """A `mesh run`."""

    def __init__(self, cluster: "Cluster", index: int, machine: Host, is_old: bool) -> None:
        way = cluster.way
        self.cluster, self.index, self.machine, self.is_old = cluster, index, machine, is_old
        self.label = f"{cluster.service}-{index}"
        self.host_name = f"{self.label}.{cluster.service}.{DOMAIN}"
        self.host = self.host_name if way.has_host_names else machine.address
        self.name = f"app{index if way.is_local else ''}@{self.host}"
        self.http_port = HTTP_PORT + index
        self.log = cluster.site.logs / f"{self.label}.log"
        self.tls_folder = cluster.site.files / f"{self.label}.tls"
        self.flags: list[str] = []
        self.relay: Relay | None = None
        self.log_reader: LogReader | None = None
        self.process: "subprocess.Popen[bytes] | None" = None
        self.reported_losses = 0  # the number of states that its stops have reported as lost

    def __str__(self) -> str:
        return self.label

    def start(self) -> None:
        site = self.cluster.site
        command = [*self.machine.enter, *site.kit.as_user, str(site.kit.mesh(self.is_old)), "run",
                   f"--name={self.name}", f"--cookie={COOKIE}", f"--module={site.kit.module(self.is_old)}",
                   "--capability=game,shards=256", f"--workers={site.workers}", f"--http=0.0.0.0:{self.http_port}",
                   f"--http-token-file={site.kit.token}", *self.cluster.discovery_flags(self), *self.flags,
                   *["--allow-plain"] * (self.cluster.is_mixed and not self.is_old)]
        tell(f"{self} starts as {self.name}" + " with the previous release" * self.is_old)
        with self.log.open("ab") as log:
            out = self.log_reader.writer if self.log_reader else log.fileno()
            self.process = subprocess.Popen(command, stdout=out, stderr=out, cwd=site.files,
                                            env={**os.environ, **self.cluster.environment})

    @property
    def pid(self) -> int:
        assert self.process is not None
        if self.process.poll() is not None:
            raise Violation(f"live: {self} has exited with {self.process.returncode}")
        return self.process.pid

    def send(self, number: signal.Signals) -> None:
        tell(f"{self} gets {number.name}")
        os.kill(self.pid, number)

    def await_exit(self, may_wait_s: int = 0) -> None:
        """A report of a loss needs both the exit code and the line in the log."""
        assert self.process is not None
        patience_s = STOP_S + may_wait_s + self.cluster.site.slack_s
        try:
            code = self.process.wait(patience_s)
        except subprocess.TimeoutExpired:
            raise Violation(f"stop: {self} still runs {patience_s} s after its signal") from None
        tell(f"{self} has exited with {code}")
        last_run = self.log.read_text().rpartition("INFO node starting")[2]
        if code == 1 and (report := re.search(r"ERROR stopping with unsaved changes changes=(\d+)", last_run)):
            self.reported_losses += int(report[1])

    def ask(self, path: str, message: object = None) -> tuple[int, str]:
        return request(self.machine.host, self.http_port, TOKEN, path, message, CALL_S * 1000)

    def cluster_metrics(self) -> dict[str, int]:
        """Returns the metrics `mesh_cluster_NAME`, or none if the node does not answer."""
        found = re.findall(r"\nmesh_cluster_(\w+) (\d+)(?=\n)", self.ask("/metrics")[1])
        return {name: int(value) for name, value in found}


class Cluster:
    """In the mixed mode, two nodes of the previous release and a BEAM node join the `size` nodes of this build."""

    def __init__(self, site: Site, way: Way, size: int = 3, service: str = "mesh") -> None:
        self.site, self.way, self.service = site, way, service
        self.is_mixed = site.kit.is_mixed
        self.hosts_file = site.files / f"{service}.hosts.erlang"
        self.machines: list[Host] = []
        self.members = [Member(self, index, self.new_machine(), is_old=index >= size)
                        for index in range(size + 2 * self.is_mixed)]
        self.beam_machine = self.new_machine() if self.is_mixed else None
        self.environment: dict[str, str] = {}  # of the nodes
        self.has_database = False
        self.publish()
        if way.has_database:
            self.add_database()

    def new_machine(self) -> Host:
        if not (self.way.is_local and self.machines):
            self.machines.append(Host(self.site, self.way))
        return self.machines[-1]

    def publish(self) -> None:
        """Lists the members in DNS and in the hosts file."""
        pods = {member.host_name: member.machine.address for member in self.members}
        self.site.dns.publish(self.service, pods, LINK_PORT)
        self.hosts_file.write_text("".join(f"'{member.host}'.\n" for member in self.members))

    def listed_by(self, member: Member) -> list[Member]:
        return [self.members[index] for index in self.way.listed(member.index, len(self.members))]

    def discovery_flags(self, member: Member) -> list[str]:
        values = {"service": self.service, "hosts_file": self.hosts_file}
        flags = [flag.format(peer=peer.name, **values) for flag in self.way.flags for peer in self.listed_by(member)]
        return [*dict.fromkeys(flags), f"--port={LINK_PORT + member.index * self.way.is_local}",
                *["--no-epmd"] * (not self.way.has_epmd)]

    def start(self) -> None:
        for member in self.members:
            member.start()
        if self.beam_machine is not None:
            self.start_beam(self.beam_machine)

    def start_beam(self, machine: Host) -> None:
        flags = "+S 1 +SDcpu 1 +SDio 1 +sbwt none +sbwtdcpu none +sbwtdio none -noinput -start_epmd false"
        flags += f" -erl_epmd_port {LINK_PORT}" * (not self.way.has_epmd) + " -proto_dist inet6_tcp" * self.way.is_ipv6
        names = ", ".join(f"'{member.name}'" for member in self.members)
        launch(self.site.logs / "beam.log", *machine.enter, "erl", *flags.split(), "-name", f"beam@{machine.address}",
               "-setcookie", COOKIE, "-eval", BEAM_DIALS.format(names))

    # ---- Equipment, which is added before the start ----

    def add_database(self) -> None:
        if not self.has_database:
            self.has_database = True
            database.start_server(self.site.kit.database, self.site.files / "database", self.site.logs / "database.log")
            self.environment["WITNESS_HAS_STORE"] = "1"
            for member in self.members:
                member.flags += [f"--store={database.URL}", "--wait-for-store"]

    def add_slack_to_stops(self) -> None:
        """For a fault that ends during a stop, whose deadline is like any other."""
        for member in self.members:
            member.flags += [f"--drain-ms={(DRAIN_S + self.site.slack_s) * 1000}"] * (self.site.slack_s > 0)

    def add_relays(self) -> None:
        loopback = "::1" if self.way.is_ipv6 else "127.0.0.1"
        for member in self.members:
            member.relay = Relay(member.machine, member.machine.address, loopback, LINK_PORT)
            member.flags.append(f"--listen={loopback}")

    def add_log_readers(self) -> None:
        for member in self.members:
            member.log_reader = LogReader(member.log)

    def add_tls(self) -> None:
        made, kit = self.site.files / "tls", self.site.kit
        made.mkdir()
        run(kit.mesh(is_old=False), "certificates", f"--folder={made}", *{member.host for member in self.members})
        for member in self.members:
            member.tls_folder.mkdir()
            for flag, name in ("cert", f"{member.host}.pem"), ("key", f"{member.host}.key"), ("ca", "ca.pem"):
                copy = member.tls_folder / flag
                copy.touch(0o600)
                copy.write_bytes((made / name).read_bytes())
                os.chown(copy, kit.user, kit.user)
                member.flags.append(f"--tls-{flag}={copy}")
            member.flags += ["--allow-plain"] * member.is_old  # for the BEAM node; the other members always have it


def sleep_until(moment: float) -> None:
    time.sleep(max(0, moment - time.monotonic()))
