"""The recipe of the frozen stores: drives the nodes of one release. Run it through freeze.sh.

  freeze.py RELEASE MESH FOLDER    FOLDER has the modules, compiled for that release

contents.py states what the result must hold.
"""

import base64
import json
import struct
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

from contents import Contents
from harness import PATIENCE_S, VECTORS, Database, FileStore, Node, Store, bank, parse_export, run, token_of, wait_until
from inputs import (
    CENTURIES_MS,
    DAY_MS,
    DEEP,
    DUE_MS,
    EARLY_MS,
    FAR_MS,
    HOUR_MS,
    LATE_MS,
    ROWS,
    TAGS,
    TERM,
    TRACE_ID,
    UNSORTED,
    Release,
    tup,
)

release, mesh, folder = Release(sys.argv[1]), Path(sys.argv[2]), Path(sys.argv[3])
started_s = int(time.time())
never = threading.Event()


def status_of(path: str) -> int:
    if path == "/hangs":
        never.wait()
    return 200 if path == "/pays" else 503


def start(capability: str, flags: list[str], name: str = "writer", module: str = "keeper") -> Node:
    """Returns a node whose wall clock is that of the capability."""
    clock = folder / f"{capability}.clock"
    clock.write_bytes(struct.pack("q", (LATE_MS if capability == "late" else EARLY_MS) // 1000 - started_s))
    modules = [module, "sample", "ledger"] if release.has_types and module == "keeper" else [module]
    flags = ["--capability", capability, *flags, *(f"--module={folder}/{one}.so" for one in modules)]
    environment = {"LD_PRELOAD": str(folder / "clock.so"), "MESH_CHAOS_CLOCK": str(clock)}
    return Node(mesh, folder, name, flags, release.has_clients and capability == "late", environment)


def post(to: str, payload: Any, init_arg: Any = None) -> Any:
    return tup(":post", *to.split("/"), payload, init_arg)


def fetch(name: str, path: str, message: Any, is_stream: bool = False, sign: Any = None) -> Any:
    return tup(":fetch", name, path, message, *((":start", ":line") if is_stream else (None, None)), sign)


def await_dead_letters(node: Node, count: int) -> None:
    wait_until(lambda: len(json.loads(node.ask("letters", "--kind", "dead", "--json"))) == count, "the dead letters")


def write_states_and_messages(node: Node) -> None:
    for process in "Keeper/durable", "Plain/plain", "Guard/guard", "Sentry/sentry":
        node.call(f"early/{process}", tup(":set", TERM))
    node.call("early/Keeper/expired", tup(":set", 1), {"Idempotency-Key": "old"})

    node.call("early/Keeper/sender", post("early/Keeper/receiver", ":delivered"))
    node.await_output("heard receiver")
    node.call("early/Keeper/sender", post("away/Keeper/far", TERM, ":born"))
    traced = {"traceparent": f"00-{TRACE_ID}-{'1' * 16}-01"}
    node.call("early/Keeper/sender", post("away/Keeper/far", ":second"), traced)
    node.call("early/Keeper/forgotten", post("away/Keeper/heir", ":will"))
    node.call("early/Keeper/forgotten", ":forget")

    node.call("early/Keeper/once", tup(":remind", "once", DUE_MS, 0, TERM))
    node.call("early/Keeper/repeating", tup(":remind", "repeating", DUE_MS, CENTURIES_MS, ":tick"))


def write_attempts(node: Node) -> None:
    node.call("early/Brief/brief", post("away/Keeper/reserved", ":reserved"))
    node.call("early/Brief/refused", post("early/Keeper/reserving", ":fail"))
    node.call("early/Keeper/patient", post("early/Keeper/retrying", ":fail"))
    node.call("early/Keeper/refunded", post("early/Fragile/rejecting", ":fail"))
    node.call("early/Keeper/failed", tup(":remind", "failed", EARLY_MS, 0, ":fail"))
    for count, name in enumerate(("first", "second"), 1):  # the second has a nonce, since the first has read its key
        node.call("early/Keeper/nonce", tup(":remind", name, EARLY_MS + count, 0, ":later"))
        node.await_output("heard nonce", count)
    node.call("early/Fragile/dead", tup(":remind", "dead", EARLY_MS, 0, ":fail"))
    node.call("early/Fragile/returned", post("early/Fragile/refusing", ":fail"))
    for process in "reserving", "retrying", "refunded", "failed":
        node.await_output(f"failed {process}\n")
    await_dead_letters(node, 2)
    if release.has_successors:
        node.call("early/Keeper/rearmed", tup(":set", tup(":rearm", FAR_MS)))
        node.call("early/Keeper/rearmed", tup(":remind", "armed", EARLY_MS, 0, ":fail"))
        node.await_output("failed rearmed\n")
        wait_until(lambda: node.request("/call/early/Keeper/rearmed", ":get")[0] == 200, "the next start")


def write_tables_and_types(node: Node) -> None:
    for key, value in [*ROWS, (tup(9, 1), ":deleted"), (tup(9, 2), ":deleted")]:
        node.call("early/Keeper/tables", tup(":put", "rows", key, value))
    node.call("early/Keeper/tables", tup(":delete", "rows", tup(9)))
    for name, value in TAGS.items():
        node.call("early/Keeper/tables", tup(":tag", name, value))
    for process in ["Sample/sample", "Device/device"] + ["Ledger/ledger"] * release.has_typed_c:
        node.call(f"early/{process}", ":fill")
    for process in ["Lamp/lamp", "Candle/candle"] * release.has_ties:
        node.call(f"early/{process}", ":fill")


def write_fetches(node: Node) -> None:
    node.call("early/Keeper/cron", tup(":cron", "yearly", "0 9 1 2 *", "Asia/Tokyo", ":bill"))
    node.call("early/Keeper/waiting", fetch("waiting", "/waiting?a=1", TERM))
    node.call("early/Keeper/stream", fetch("stream", "/stream", ":end", is_stream=True))
    node.call("early/Keeper/received", fetch("received", "/pays", ":fail"))
    node.call("early/Fragile/given_up", fetch("given_up", "/pays", ":fail"))
    if release.has_signed_fetches:
        node.call("early/Keeper/signed", fetch("signed", "/signed", ":done", sign=":sign"))
    node.await_output("failed received\n")
    await_dead_letters(node, 3)
    wait_until(lambda: node.ask("letters").count("status 503") == 2 + release.has_signed_fetches, "the first attempts")


def write_stray_nil(address: str) -> None:
    """Moves an awake process from a version without snapshots, and without a store, to a version with both."""
    with start("moved", [], "first", "stateless") as first:
        first.call("moved/Sentry/stray", tup(":set", 1))
        with start("moved", ["--store", address, "--connect", first.name]) as second:
            wait_until(lambda: second.name in first.ask("ring", "moved"), "the second node")
            first.child.terminate()
            first.child.wait(PATIENCE_S)


def import_raw_records(store: Store) -> None:
    """Adds what no handler can save. The process "orphan" gets a fetch and a cron reminder without their anchor."""

    def raw(data: bytes) -> dict[str, str]:
        return {"$base64": base64.b64encode(data).decode()}

    records: list[dict[str, Any]] = [
        {"id": "raw", "kind": "raw_state", "value": raw(b"\xffno term")},
        {"id": "unknown", "kind": "state", "state": tup(":unknown", 1, [])},
        {"id": "unknown", "kind": "row", "part": 99, "name": "future", "value": raw(b"\0\xff")},
        {"id": "unknown", "kind": "raw_table_row", "table": "deep", "key": 1, "value": raw(DEEP)},
    ]
    if release.has_fetches:
        records.append({"id": "orphan", "kind": "state", "state": tup(":orphan", 1, [])})
        for row in store.rows():
            if (row.id, row.part) in ((b"cron", 15), (b"waiting", 16)):
                copy = {"part": row.part, "name": row.name.decode(), "value": raw(row.value), "due_ms": row.due_ms}
                records.append({"id": "orphan", "kind": "row"} | copy)
    lines = [{"kind": "header", "format": "mesh-export", "version": 1}]
    lines += [{"capability": "early", "module": "Keeper"} | record for record in records]
    lines += [{"kind": "end", "records": len(records)}]
    run(mesh, "import", "--store", store.address, stdin="".join(json.dumps(line) + "\n" for line in lines))


def write_late(node: Node) -> None:
    node.call("late/Keeper/keyed", tup(":set", "plain"), {"Idempotency-Key": "plain"})
    node.call("late/Keeper/keyed", tup(":set", "quoted"), {"Idempotency-Key": '"quoted"'})
    node.call("late/Plain/caller", tup(":once", "unsorted", UNSORTED))
    node.call("late/Plain/caller", tup(":once", "dropped", ":drop"))
    if release.has_clients:
        headers = {"Idempotency-Key": "public", "Authorization": f"Bearer {token_of('ada')}"}
        assert node.request("/request/late/Keeper/keyed/set", 5, headers) == (200, 5)
    node.call("late/Keeper/far", tup(":remind", "far", FAR_MS, DAY_MS, ":far"))
    node.call("late/Keeper/dated", post("away/Keeper/punctual", ":dated"))


def write(store: Store, await_request: Callable[[str], None], service: list[str]) -> None:
    flags = ["--store", store.address] + service * release.has_fetches
    with start("early", flags) as node:
        write_states_and_messages(node)
        if release.has_tables:
            write_tables_and_types(node)
            write_attempts(node)
        if release.has_fetches:
            write_fetches(node)
    if release.saves_stray_nil:
        write_stray_nil(store.address)
    if release.has_export:
        import_raw_records(store)
    if release.has_quarantine:
        flags += ["--quarantine-ms", str(HOUR_MS)]
        with start("late", flags) as node:
            with suppress(OSError):
                node.request("/call/late/Keeper/crasher", ":segfault")
            node.child.wait(PATIENCE_S)
    with start("late", flags) as node:
        if isinstance(store, Database):  # two nodes prove to each other that they share it, by stamps
            with start("late", flags + ["--connect", node.name], "peer") as peer:
                wait_until(lambda: peer.name in node.ask("ring", "late"), "the peer")
        write_late(node)
    with start("late", flags) as node:  # a kill leaves the last commits in the journal of a file store
        node.call("late/Keeper/last", tup(":set", "journal"))
        if release.has_fetches:
            node.call("late/Keeper/last", fetch("claimed", "/hangs", None))
            await_request("/hangs")
        node.kill()


def trim(log: Path) -> None:
    """Cuts off the megabytes of zeros that a store reserves behind the last frame of a -wal file."""
    header, frame = 32, 24 + 4096
    data = log.read_bytes()
    frames = -((header - len(data.rstrip(b"\0"))) // frame)
    log.write_bytes(data[: header + frames * frame])


def main() -> None:
    files, database = FileStore(folder / "files"), Database("frozen")
    stores: list[Store] = [files, database]
    for store in stores:
        with bank(status_of) as (service, requests):
            write(store, lambda path: wait_until(lambda: requests[-1].path == path, path), service)
    result = FileStore(folder / "result").copy_from(files.folder).folder
    trim(result / "store.db.journal-wal")
    (result / "postgres.sql").write_text(database.dump())
    if release.has_export:
        flags = ["--with-types"] * release.has_type_records
        (result / "export.jsonl").write_text(run(mesh, "export", "--store", files.address, *flags), encoding="utf-8")
        for store in stores:
            records = parse_export(run(mesh, "export", "--store", store.address))
            Contents(release).compare("what the release has written", records)
    run("cp", "-R", result, VECTORS / release.name)


main()
