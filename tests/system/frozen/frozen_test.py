"""Opens the frozen data of each release (tests/support/vectors/store/README.md) with this build.

  frozen_test.py MESH KEEPER.so LEDGER.so SAMPLE.so FINER.so file|export|postgres FOLDER

An export of each copy must have the records of contents.py, a node must use them as usage.py says, and afterwards no
work may be left. A second copy with one damaged value must fail the same check.
"""

import hashlib
import json
import re
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import damage
from contents import Contents
from harness import SUPPORT, VECTORS, Database, FileStore, Node, Record, Store, bank, parse_export, run, wait_until
from inputs import CENTURIES_MS, DAY_MS, DUE_MS, FAR_MS, LATE_MS, Release, tup
from matching import Mismatch, Rule, between, bytes_of, expect, expect_set
from usage import Usage

mesh, keeper, ledger, sample, finer = map(Path, sys.argv[1:6])
kind, top = sys.argv[6], Path(sys.argv[7])
TYPES = "mesh:types"


def thaw(release: Release, folder: Path, is_damaged: bool) -> Store:
    """Returns a new store with the frozen data."""
    frozen = VECTORS / release.name
    if kind == "postgres":
        database, dump = Database(folder.name), (frozen / "postgres.sql").read_text()
        database.sql(damage.damage_text(dump, in_hex=True) if is_damaged else dump)
        return database
    store = FileStore(folder)
    if kind == "export":
        text = (frozen / "export.jsonl").read_text(encoding="utf-8")
        run(mesh, "import", "--store", store.address, stdin=damage.damage_text(text, False) if is_damaged else text)
    else:
        store.copy_from(frozen)
        if is_damaged:
            damage.damage_file(store)
    return store


def export(store: Store) -> list[Record]:
    return parse_export(run(mesh, "export", "--with-types", "--store", store.address))


def check_records(release: Release, records: list[Record]) -> None:
    Contents(release).compare("the records", [one for one in records if one["capability"] != TYPES])
    # A record of types has the hash of its value as its name: docs/reference/schema-records.md.
    rows = [one for one in records if one["capability"] == TYPES and one["kind"] == "row"]
    for row in rows:
        expect("the name of a record", bytes_of(row["name"]), hashlib.sha256(bytes_of(row["value"])).digest()[:8])
    # Each module has one for its state, and one for each method and typed table.
    modules = ["Device"] + ["Sample"] * 11 + ["Ledger"] * 4 * release.has_typed_c
    modules += (["Lamp"] * 5 + ["Candle"]) * release.has_ties
    modules += ["Sample"] * 3 * release.has_name_records  # one with the name of each declared table
    expect_set("the records of types", [row["id"] for row in rows], modules * release.has_type_records)
    if release.has_export and kind != "postgres":  # the release's own export has the random values of its file store
        theirs = parse_export((VECTORS / release.name / "export.jsonl").read_text(encoding="utf-8"))
        expect_set("the records of the release's export", records, theirs)


def check_versions(release: Release, records: list[Record]) -> None:
    """The stated contents give only a range for the version of a state. The text of a dump has the number."""
    table = (VECTORS / release.name / "postgres.sql").read_text().split("COPY public.mesh_states ")[1].split("\n\\.")[0]
    rows = [line.replace("\\\\x", "").split("\t") for line in table.splitlines()[1:]]
    dumped = {tuple(bytes.fromhex(name) for name in row[1:4]): int(row[4]) for row in rows}
    for one in records:
        if one["kind"] == "state" and one["capability"] != TYPES:
            process = one["capability"].encode(), one["module"].encode(), one["id"].encode()
            number = dumped[process]
            expect(f"the version of {process}", one["version"], number if number < 2**53 else {"$term": str(number)})


def check_types(release: Release, store: Store, folder: Path) -> None:
    """The builds that wrote the data fit it. One with another unit in a key does not, even if there is no record."""
    for build, modules in (sample, ["Sample"]), (ledger, ["Device"] + ["Ledger"] * release.has_typed_c):
        run(mesh, "check", build, "--store", store.address, *(f"--module={name}" for name in modules))
    if release.has_type_records:
        report = run(mesh, "check", finer, "--module=Sample", "--store", store.address, "--json", codes=(3,))
        verdicts = [[one["verdict"], one["path"]] for one in json.loads(report)["differences"]]
        of_record, of_row = ["misreads", "tables.readings.key"], ["unreadable", "tables.readings"]
        expect("the verdicts on another key", verdicts, [of_record, of_row])
        return
    with Node(mesh, folder, f"finer{folder.name}", ["--store", store.address, *serving(finer, "early")]) as node:
        status, error = node.request("/call/early/Sample/sample", ":rows")
        expect("a read with another key", (status, "readings" in json.dumps(error)), (500, True))


def serving(module: Path, *capabilities: str) -> list[str]:
    return [f"--module={module}", *(f"--capability={name}" for name in capabilities)]


def check_system_rows(release: Release, store: Store) -> None:
    """No command shows all of them. The parts are those of src/store/store.h."""
    wanted: list[list[object]] = [[7, b"records"]]
    wanted += [[7, b"unclean"]] * release.has_unclean_row + [[17, b""]] * release.has_watermark
    if isinstance(store, Database):
        holder = Rule("a node's hash, and a capability", lambda name: bool(name[8:] == b"late"))
        wanted += [[8, holder], [10, b"writer@127.0.0.1"], [10, b"peer@127.0.0.1"]]
    expect_set("the system rows", [[row.part, row.name] for row in store.rows() if row.id == b"rows"], wanted)


def check_quarantine(store: Store) -> None:
    letters = json.loads(run(mesh, "letters", "--kind", "quarantine", "--json", "--store", store.address))
    found = [[one[name] for name in ("capability", "module", "id", "attempts", "reason")] for one in letters]
    reason = Rule("SIGSEGV, for an hour", lambda text: re.fullmatch("SIGSEGV; .* (59|60) min", text) is not None)
    expect("the quarantine", found, [["late", "Keeper", "crasher", 1, reason]])


def check_watermark(node: Node) -> None:
    expect("the finding of the watermark", "reminders ahead" in node.ask("doctor", "--json", codes=(0, 1)), True)


def check_remainder(release: Release, store: Store) -> None:
    """Nothing can be delivered again, and what is not due is still there."""
    kinds = "post", "reserved_post", "reminder", "cron_reminder", "fetch", "dead_letter", "raw_state", "row"
    left = [one for one in export(store) if one["kind"] in kinds and one["capability"] != TYPES]
    wanted: list[list[object]] = [["reminder", "far", FAR_MS], ["reminder", "repeating", DUE_MS + CENTURIES_MS]]
    if release.has_export:
        wanted += [["raw_state", "raw", None], ["row", "unknown", None]]
    if release.has_successors:
        wanted += [["reminder", "rearmed", FAR_MS]]
    if release.has_fetches:
        wanted += [["cron_reminder", "cron", between(DUE_MS + 366 * DAY_MS, LATE_MS)], ["fetch", "last", None]]
    expect_set("what is left", [[one["kind"], one["id"], one.get("at_ms")] for one in left], wanted)


def schema_of(database: Database) -> list[str]:
    """Returns its words, strings and signs. Only the upgrade from format 1 needs and sets a replica identity."""
    lines = database.dump("--schema-only").splitlines()
    text = "\n".join(line for line in lines if not line.startswith("--") and "mesh_store REPLICA IDENTITY" not in line)
    return re.findall(r"'[^']*'|\w+|\S", text)


def check_without_ownership(database: Database, folder: Path) -> None:
    """A role with rights only on the data reads and writes with the functions of the release."""
    database.sql("GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO clerk")
    flags = ["--store", database.address_for("clerk"), *serving(keeper, "late")]
    with Node(mesh, folder, f"clerk{folder.name}", flags) as node:
        expect("the state that a clerk reads", node.call("late/Keeper/last", ":get"), ["journal", 1, []])
        expect("a clerk's save", node.call("late/Keeper/clerk", tup(":set", 1)), [":ok", 1])


def check(release: Release, is_damaged: bool) -> Store:
    folder = top / f"{release.name.replace('.', '_')}{'_damaged' * is_damaged}"
    folder.mkdir()
    store = thaw(release, folder, is_damaged)
    records = export(store)
    check_records(release, records)
    has_system_rows = kind != "export"
    if release.has_quarantine and has_system_rows:
        check_system_rows(release, store)
        check_quarantine(store)
    if isinstance(store, Database):
        check_versions(release, records)
        check_without_ownership(store, folder)
    if release.has_types:
        check_types(release, store, folder)
    with bank(lambda path: 200) as (service, requests):
        flags = ["--store", store.address, *service, f"--module={ledger}", f"--module={sample}"]
        flags += serving(keeper, "early", "late", "away", "moved")
        with Node(mesh, folder, f"reader{folder.name}", flags, is_public=True) as node:
            Usage(release, node, records).check(requests, has_orphans=kind != "export")
            if release.has_watermark and has_system_rows:
                check_watermark(node)
            wait_until(lambda: node.ask("letters", "--all", "--kind", "post", "--json").strip() == "[]", "the posts")
    check_remainder(release, store)
    return store


def test(release: Release, new_schema: list[str]) -> None:
    try:
        store = check(release, is_damaged=False)
        if isinstance(store, Database):
            expect("the upgraded schema", schema_of(store), new_schema)
    except AssertionError as error:
        raise AssertionError(f"in the {kind} of release {release.name}: {error}") from error
    try:
        check(release, is_damaged=True)
    except Mismatch as error:
        assert damage.DAMAGED.decode() in str(error), error
    else:
        raise AssertionError(f"a damaged value passes in the {kind} of release {release.name}")
    print(f"the {kind} of release {release.name} is read whole, and fails with a damaged value")


def check_coverage(releases: list[Release]) -> None:
    """Each release from the first with a store is frozen, and the recipe has every kind of record. The release in
    development may be frozen too."""
    root = SUPPORT.parents[1]
    listed = set(re.findall(r"^(\d+\.\d+)\.\d+ ", (root / "releases.txt").read_text(), re.MULTILINE))
    wanted = [name for name in listed if Release(name).number >= releases[0].number]
    version = ".".join(re.findall(r"define MESH_VERSION_M\w+ (\d+)", (root / "include/mesh/version.h").read_text()))
    wanted += [version] * (version == releases[-1].name and version not in listed)
    expect_set("the frozen releases (run freeze.sh)", [release.name for release in releases], wanted)
    kinds = re.findall(r'^    \{"(\w+)",', (root / "src/node/dump/records_kinds.c").read_text(), re.MULTILINE)
    following = Release(f"{releases[-1].number[0]}.{releases[-1].number[1] + 1}")
    frozen = {record["kind"] for record in Contents(following).records}
    expect_set("the kinds of records (add a new one to freeze.py and contents.py)", list(frozen), kinds)


def main() -> None:
    releases = sorted((Release(one.name) for one in VECTORS.iterdir() if one.is_dir()), key=lambda one: one.number)
    check_coverage(releases)
    new_schema: list[str] = []
    if kind == "postgres":
        new = Database("new")
        new.sql("CREATE ROLE clerk LOGIN")
        with Node(mesh, top, "new", ["--store", new.address, *serving(keeper, "early")]):
            new_schema = schema_of(new)
    releases = [one for one in releases if one.has_export or kind != "export"]
    with ThreadPoolExecutor(3) as pool:
        list(pool.map(lambda one: test(one, new_schema), releases))


main()
