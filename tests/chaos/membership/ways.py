"""The ways of discovery: one axis of the matrix. Nodes are numbered from 0."""
from dataclasses import dataclass
from typing import Callable

NAMESPACE = "default"
DOMAIN = f"{NAMESPACE}.svc.cluster.local"


def everyone(index: int, size: int) -> list[int]:
    return list(range(size))


def the_next(index: int, size: int) -> list[int]:
    return [(index + 1) % size]


def the_first(index: int, size: int) -> list[int]:
    return [0]


def the_seed(index: int, size: int) -> list[int]:
    """As in docs/operate.md, the seed lists the second node."""
    return [0 if index > 0 else 1]


@dataclass(frozen=True)
class Way:
    name: str
    # `{peer}` repeats a flag for each listed node. cluster.py supplies the other values.
    flags: tuple[str, ...]
    listed: Callable[[int, int], list[int]] = everyone
    has_host_names: bool = False
    has_epmd: bool = True
    is_ipv6: bool = False
    is_local: bool = False  # all nodes share a machine
    polls_dns: bool = False
    poll_s: int = 5
    has_database: bool = False

    @property
    def uses_dns(self) -> bool:
        return self.has_host_names or self.polls_dns


DNS_POLL = ("--dns-poll-query={service}." + DOMAIN, "--dns-poll-node-basename=app")

WAYS = {way.name: way for way in [
    Way("epmd", ("--epmd-host={peer}",), has_host_names=True),
    Way("epmd_ring", ("--epmd-host={peer}",), the_next, has_host_names=True, has_epmd=False),
    Way("seed", ("--connect={peer}",), the_seed),
    Way("same_seed", ("--connect={peer}",), the_first, has_host_names=True, has_epmd=False),
    Way("local_epmd", ("--local-epmd",), is_local=True),
    Way("erlang_hosts", ("--erlang-hosts-file={hosts_file}",), has_host_names=True),
    Way("gossip", ("--gossip-secret={service}",)),
    Way("kubernetes_dns", ("--kubernetes-dns-service={service}", "--kubernetes-dns-application-name=app"),
        has_epmd=False, polls_dns=True),
    Way("kubernetes_dns_srv", ("--kubernetes-dns-srv-service=_dist._tcp.{service}",
                               "--kubernetes-dns-srv-application-name=app",
                               f"--kubernetes-dns-srv-namespace={NAMESPACE}"),
        has_host_names=True, has_epmd=False, polls_dns=True),
    Way("dns_poll", DNS_POLL, polls_dns=True),
    Way("dns_poll_ipv6", (*DNS_POLL, "--dns-poll-poll-interval=20000"), has_epmd=False, is_ipv6=True, polls_dns=True,
        poll_s=20),
    Way("postgres", (), has_database=True),
]}
