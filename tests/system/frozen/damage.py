"""Changes one value in the copy of a frozen file, so that only a comparison can notice: each checksum stays valid."""

import struct
from pathlib import Path

from harness import FileStore

PROCESS = "durable"
INTACT, DAMAGED = "größe".encode(), "grüße".encode()
MASK = 2**64 - 1
PAGE_BYTES = 4096


def damage_text(text: str, in_hex: bool) -> str:
    """Damages an export, or with in_hex a dump."""
    marks = PROCESS.encode(), INTACT, DAMAGED
    process, intact, damaged = (mark.hex() if in_hex else mark.decode() for mark in marks)
    (line,) = (line for line in text.splitlines() if process in line and intact in line)
    return text.replace(line, line.replace(intact, damaged))


def siphash13(k0: int, k1: int, data: bytes) -> int:
    v = [k0 ^ 0x736F6D6570736575, k1 ^ 0x646F72616E646F6D, k0 ^ 0x6C7967656E657261, k1 ^ 0x7465646279746573]

    def rotate(word: int, bits: int) -> int:
        return (word << bits | word >> (64 - bits)) & MASK

    def mix() -> None:
        for to, of, bits, turn in (0, 1, 13, 32), (2, 3, 16, 0), (0, 3, 21, 0), (2, 1, 17, 32):
            v[to] = (v[to] + v[of]) & MASK
            v[of] = rotate(v[of], bits) ^ v[to]
            v[to] = rotate(v[to], turn)

    for (word,) in struct.iter_unpack("<Q", data + bytes(7 - len(data) % 8) + bytes([len(data) % 256])):
        v[3] ^= word
        mix()
        v[0] ^= word
    v[2] ^= 0xFF
    for _ in range(3):
        mix()
    return v[0] ^ v[1] ^ v[2] ^ v[3]


def damage_file(store: FileStore) -> None:
    """Rewrites the row and its `sum` (database_checksum), and leaves its page without a checksum (sqlite/vfs.h)."""
    columns = "capability, module, id, count, life, value, due, shard, sum"
    ((capability, module, name, count, life, value, due, shard, saved),) = store.query(
        f"SELECT {columns} FROM states WHERE id = CAST('{PROCESS}' AS BLOB) AND part = 0"
    )

    def checksum(state: bytes) -> bytes:
        total: int = siphash13(count, len(capability), capability) ^ life & MASK
        for part in module, name, b"", state:
            total = siphash13(total, len(part), part)
        return (siphash13(total, due, struct.pack("<H", shard)) if due else total).to_bytes(8, "big")

    assert checksum(value) == struct.pack(">q", saved)
    data = bytearray(Path(store.address).read_bytes())
    sum_at = data.find(checksum(value))
    while sum_at >= 0:  # a page may also have a stale copy of the row
        value_at, page_end = data.rindex(value, 0, sum_at), (sum_at // PAGE_BYTES + 1) * PAGE_BYTES
        data[value_at : value_at + len(value)] = value.replace(INTACT, DAMAGED)
        data[sum_at : sum_at + 8] = checksum(value.replace(INTACT, DAMAGED))
        data[page_end - 8 : page_end] = bytes(8)
        sum_at = data.find(checksum(value))
    Path(store.address).write_bytes(data)
