"""Two scripted name servers, with the records that Kubernetes' DNS specification promises for a headless service."""
import socket
import struct
import threading
import time
from typing import Callable

from machines import HUB, ip
from ways import DOMAIN

ADDRESSES = (HUB, "10.77.0.2")
RESOLV_CONF = "".join(f"nameserver {address}\n" for address in ADDRESSES) + \
    f"search {DOMAIN} svc.cluster.local cluster.local\noptions ndots:5\n"  # that of a pod
RESOLVER_TIMEOUT_S = 5
A, AAAA, SRV = 1, 28, 33
SERVER_FAILURE, NO_SUCH_NAME = 2, 3
HEADER_BYTES = 12

Zone = dict[str, list[tuple[int, bytes]]]  # the type and data of each record of a name


def encode_name(name: str) -> bytes:
    return b"".join(bytes([len(label)]) + label.encode() for label in [*name.split("."), ""])


def address_record(address: str) -> tuple[int, bytes]:
    if ":" in address:
        return AAAA, socket.inet_pton(socket.AF_INET6, address)
    return A, socket.inet_aton(address)


class NameServers:
    def __init__(self) -> None:
        self.zones: dict[str, Zone] = {}  # by service
        self.dead: tuple[str, ...] = ()  # these servers drop all queries
        self.error = 0  # if set, it is the code of every reply
        self.delay_s: Callable[[], float] = lambda: 0
        self.affected_until = 0.0  # when the last query that was delayed or dropped ends for its resolver
        ip([], f"addr add {ADDRESSES[1]}/24 dev switch")
        for address in ADDRESSES:
            server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            server.bind((address, 53))
            threading.Thread(target=self.serve, args=(server, address), daemon=True).start()

    def publish(self, service: str, pods: dict[str, str], port: int) -> None:
        """`pods` maps host names to addresses."""
        name = f"{service}.{DOMAIN}"
        targets = [(SRV, struct.pack("!HHH", 0, 100, port) + encode_name(host)) for host in pods]
        zone = {host: [address_record(address)] for host, address in pods.items()}
        zone[name] = [*map(address_record, pods.values())]
        zone[f"_dist._tcp.{name}"] = targets
        self.zones = self.zones | {service: zone}

    def repair(self) -> None:
        """Returns when no lookup waits for a query of the fault any more."""
        self.dead, self.error, self.delay_s = (), 0, lambda: 0
        time.sleep(max(0, self.affected_until - time.monotonic()))

    def reply_to(self, query: bytes) -> bytes:
        labels, at = [], HEADER_BYTES
        while query[at]:
            labels.append(query[at + 1:at + 1 + query[at]].decode().lower())
            at += 1 + query[at]
        name, (wanted,) = ".".join(labels), struct.unpack_from("!H", query, at + 1)
        records = next((zone[name] for zone in self.zones.values() if name in zone), None)
        error = self.error or (NO_SUCH_NAME if records is None else 0)
        answers = [struct.pack("!HHHIH", 0xC000 | HEADER_BYTES, kind, 1, 5, len(data)) + data
                   for kind, data in records or [] if kind == wanted and not error]
        header = query[:2] + struct.pack("!HHHHH", 0x8580 | error, 1, len(answers), 0, 0)
        return header + query[HEADER_BYTES:at + 5] + b"".join(answers)

    def serve(self, server: socket.socket, address: str) -> None:
        while True:
            query, sender = server.recvfrom(1500)
            is_dropped = address in self.dead
            delay_s = RESOLVER_TIMEOUT_S if is_dropped else self.delay_s()
            self.affected_until = max(self.affected_until, time.monotonic() + delay_s)
            if is_dropped:
                continue
            if delay_s > 0:
                threading.Timer(delay_s, server.sendto, (self.reply_to(query), sender)).start()
            else:
                server.sendto(self.reply_to(query), sender)
