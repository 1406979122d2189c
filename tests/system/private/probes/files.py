"""Reads, as another user, the files that a set-up has written and the command lines of its programs."""
import os
import re
from collections.abc import Iterator
from pathlib import Path

from hosts import ROOT, STRANGER, Host, acting_as
from world import World

LARGEST_BYTES = 32 << 20
# A file with nothing but a random word, or with a password of PostgreSQL.
SECRET = re.compile(rb"(?:(?:[^:\n]+:){4}|whsec_)?([\w+/=.-]{20,})\n?")
PRIVATE = {
    "a store": re.compile(rb"\A(?:SQLite format 3\0|\x37\x7f\x06[\x82\x83])"),
    "a dump of a database": re.compile(rb"\APGDMP"),
    "an export": re.compile(rb'^\{"kind": ?"state"', re.M),
    "a private key": re.compile(rb"^-----BEGIN [A-Z ]*PRIVATE KEY", re.M),
}


def written_files(host: Host) -> Iterator[str]:
    for folder, _, names in os.walk(host.written):
        for file in (Path(folder, name) for name in names):
            if not file.is_symlink() and file.is_file():
                yield str(file.relative_to(host.written))


def contents(host: Host, uid: int, flags: int = os.O_RDONLY) -> dict[str, bytes]:
    """Returns the written files that the user can open. The user knows their names even if a folder hides them."""
    found, names, root = {}, list(written_files(host)), os.open(host.root, os.O_PATH)
    with acting_as(uid, host):
        for name in names:
            try:
                with open(os.open(name, flags, dir_fd=root), "rb") as file:
                    found[f"/{name}"] = file.read(LARGEST_BYTES)
            except (PermissionError, FileNotFoundError):
                pass
    os.close(root)
    return found


def learn_secrets(world: World, host: Host) -> bool:
    """Notes the owner's secrets. Returns whether the search finds a store if it has all rights."""
    files = contents(host, ROOT)
    for name, content in files.items():
        secret = SECRET.fullmatch(content)
        if secret and not name.startswith("/var/lib/postgresql/") and b"/" not in secret[1][:1]:
            world.secrets.add(secret[1].decode())
    return any(PRIVATE["a store"].match(content) or world.payload.encode() in content for content in files.values())


def probe_files(world: World, host: Host) -> None:
    for name, content in contents(host, STRANGER).items():
        kinds = [kind for kind, pattern in PRIVATE.items() if pattern.search(content)]
        kinds += ["the payload"] * (world.payload.encode() in content)
        kinds += ["a secret"] * any(secret.encode() in content for secret in world.secrets)
        if kinds and not name.startswith("/home/stranger/"):
            world.expose(f"another local user reads {kinds[0]} in {name} on {host.name}")
    for name in contents(host, STRANGER, os.O_RDWR):
        if not name.startswith("/home/stranger/"):
            world.expose(f"another local user can change {name} on {host.name}")


def probe_arguments(world: World) -> None:
    for file in Path("/proc").glob("[0-9]*/cmdline"):
        try:
            with acting_as(STRANGER, world.visitor):
                line = file.read_text(errors="replace").replace("\0", " ")
        except (FileNotFoundError, ProcessLookupError):
            continue
        if any(secret in line for secret in world.secrets):
            world.expose(f"ps shows a secret in: {line[:200]}")
