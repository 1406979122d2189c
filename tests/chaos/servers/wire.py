"""A TCP relay that delays both directions, and records when requests and the server's close pass the client's end.

It decrypts nothing, and reads only the sizes of TLS 1.3 records. The nth request of a burst has the slot n and a body
of n times SLOT_BYTES, so the size of its record identifies it. A close is an alert as the last record, or the end of
the stream.
"""
import asyncio
import contextlib
import time
from dataclasses import dataclass, field
from typing import Callable

DELAY_S = 0.05  # each way
SLOT_BYTES = 1024  # more than the head of a request
RECORD_HEADER_BYTES, ENCRYPTED, ALERT_BYTES = 5, 23, 19


@dataclass
class Connection:
    opened_at: float
    requests: list[tuple[int, float]] = field(default_factory=list)  # the slot, and when the client sent it
    close_sent_at: float | None = None  # by the server
    close_received_at: float | None = None  # by the client
    client_closed_at: float | None = None

    def is_open(self) -> bool:
        return self.close_received_at is None and self.client_closed_at is None


class Records:
    """Splits one direction of a connection."""

    def __init__(self) -> None:
        self.rest = b""

    def sizes(self, data: bytes) -> list[int]:
        """Returns the sizes of the encrypted records that this data completes."""
        self.rest += data
        sizes = []
        while len(self.rest) >= (end := RECORD_HEADER_BYTES + int.from_bytes(self.rest[3:5], "big")):
            if self.rest[0] == ENCRYPTED:
                sizes.append(end - RECORD_HEADER_BYTES)
            self.rest = self.rest[end:]
        return sizes


async def forward(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, on_read: Callable[[bytes], None],
                  on_written: Callable[[bytes], None]) -> None:
    """Copies one direction. The callbacks get b"" for its end. A reset becomes an orderly end."""
    queue: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()

    async def read() -> None:
        data = b"start"
        while data:
            try:
                data = await reader.read(1 << 16)
            except OSError:
                data = b""
            on_read(data)
            queue.put_nowait((time.monotonic() + DELAY_S, data))

    async def write() -> None:
        data = b"start"
        while data:
            due, data = await queue.get()
            await asyncio.sleep(due - time.monotonic())
            with contextlib.suppress(OSError):
                if not data:
                    writer.write_eof()
                elif not writer.is_closing():
                    writer.write(data)
            on_written(data)

    await asyncio.gather(read(), write())


class Close:
    """Finds the time of the server's close, at one end of the wire."""

    def __init__(self) -> None:
        self.records = Records()
        self.at: float | None = None

    def note(self, data: bytes) -> float | None:
        for size in self.records.sizes(data):
            self.at = time.monotonic() if size == ALERT_BYTES else None  # two bytes of a response have that size too
        if not data and self.at is None:
            self.at = time.monotonic()
        return self.at


class Wire:
    def __init__(self, server_port: int) -> None:
        self.server_port = server_port
        self.connections: list[Connection] = []
        self.tasks: list[object] = []  # the event loop has only weak references to them

    async def listen(self) -> int:
        """Returns the port for the client."""
        self.listener = await asyncio.start_server(self.relay, "127.0.0.1", 0)
        return int(self.listener.sockets[0].getsockname()[1])

    async def relay(self, from_client: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
        connection, records, sent, received = Connection(time.monotonic()), Records(), Close(), Close()
        self.connections.append(connection)
        self.tasks.append(asyncio.current_task())

        def on_client_data(data: bytes) -> None:
            now = time.monotonic()
            connection.requests += [(size // SLOT_BYTES, now) for size in records.sizes(data) if size >= SLOT_BYTES]
            if not data:
                connection.client_closed_at = now

        def on_server_data(data: bytes) -> None:
            connection.close_sent_at = sent.note(data)

        def on_delivery(data: bytes) -> None:
            connection.close_received_at = received.note(data)

        from_server, to_server = await asyncio.open_connection("127.0.0.1", self.server_port)
        with contextlib.closing(to_server), contextlib.closing(to_client), contextlib.suppress(asyncio.CancelledError):
            await asyncio.gather(forward(from_client, to_server, on_client_data, lambda _: None),
                                 forward(from_server, to_client, on_server_data, on_delivery))
