"""Gives the program each kind of text file, in each of the forms in which editors and other tools save it.

A file in UTF-8 has the same effect in every form. Any other is refused by its name, before anything has been done.

cli_text_files_test.py MESH
"""

import base64
import gzip
import hmac
import json
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path
from typing import NamedTuple

sys.path.append(str(Path(__file__).parents[1]))
from evidence import temporary_folder

MESH = str(Path(sys.argv[1]).resolve())
FREE_PORTS = Path(__file__).resolve().parents[2] / "support" / "free_ports.pl"
EPMD_PORT, HTTP_PORT, PEER_PORT = subprocess.check_output([FREE_PORTS, "3", str(os.getpid())], text=True).split()
PATIENCE_S = 100
FILE = "given.txt"
SECRET = "0123456789abcdef0123456789abcdef"
NODE = "--name a@127.0.0.1 --listen 127.0.0.1 --cookie c"
PEER = f"https://127.0.0.1:{PEER_PORT}"
EXPORT = """{"kind":"header","format":"mesh-export","version":1}
{"kind":"state","capability":"shop","module":"Cart","id":"grün","state":1}
{"kind":"end","records":1}
"""

READ: dict[str, Callable[[str], bytes]] = {
    "a byte order mark and CRLF": lambda text: text.replace("\n", "\r\n").encode("utf-8-sig"),
    "no final newline": lambda text: text.rstrip("\n").encode(),
}
REFUSED: dict[str, Callable[[str], bytes]] = {
    "UTF-16LE": lambda text: text.encode("utf-16-le"),
    "UTF-16BE": lambda text: text.encode("utf-16-be"),
    "UTF-16LE with a mark": lambda text: ("\ufeff" + text).encode("utf-16-le"),
    "UTF-16BE with a mark": lambda text: ("\ufeff" + text).encode("utf-16-be"),
    "Latin-1 in the last line": lambda text: text.encode() + "grün\n".encode("latin-1"),
    "gzip": lambda text: gzip.compress(text.encode(), mtime=0),
}


class Kind(NamedTuple):
    text: str
    command: str  # it reads FILE, which is also its standard input
    has_effect: Callable[[str], bool] = lambda output: True  # while the command runs, if that is `mesh run`
    name: str = FILE  # in a refusal


def mesh(command: str) -> str:
    return subprocess.check_output([MESH, *command.split()], text=True, timeout=PATIENCE_S)


def save(contents: bytes) -> None:
    Path(FILE).write_bytes(contents)
    Path(FILE).chmod(0o600)


@contextmanager
def started(command: str, last_line: str) -> Iterator[str]:
    """Yields the output up to last_line or the end. A command that ends by itself has its exit code appended."""
    words = ["timeout", "--foreground", str(PATIENCE_S), MESH, *command.split()]
    with open(FILE, "rb") as given, subprocess.Popen(
        words, stdin=given, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace"
    ) as process:
        assert process.stdout is not None
        output = ""
        while last_line not in output and (line := process.stdout.readline()):
            output += line
        try:
            yield output if last_line in output else f"{output}exit code {process.wait()}"
        finally:
            process.terminate()
            process.communicate()


def admits_tokens(_output: str) -> bool:
    statuses = []
    for token in "first", "last", "other":
        with closing(HTTPConnection("127.0.0.1", int(HTTP_PORT), timeout=PATIENCE_S)) as connection:
            connection.request("GET", "/stats", headers={"Authorization": f"Bearer {token}"})
            statuses.append(connection.getresponse().status)
    return statuses == [200, 200, 401]


def base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def is_signed(output: str) -> bool:
    signed, _, signature = output.split()[0].rpartition(".")
    return signature == base64url(hmac.digest(SECRET.encode(), signed.encode(), "sha256"))


def is_imported(_output: str) -> bool:
    records = [json.loads(line) for line in mesh("export --quiet --store store.db").splitlines()]
    for path in Path().glob("store.db*"):
        path.unlink()
    return [(r["id"], r["state"]) for r in records if r["kind"] == "state"] == [("grün", 1)]


def kinds() -> list[Kind]:
    mesh("certificates 127.0.0.1")
    cert, key, ca = (Path(name).read_text() for name in ("127.0.0.1.pem", "127.0.0.1.key", "ca.pem"))
    long_ca = "# " + "ü€" * 5000 + "\n" + ca  # a character lies across the end of any block in which it may be read
    jwk_set = json.dumps({"keys": [{"kty": "oct", "k": base64url(SECRET.encode())}]}, indent=1) + "\n"
    token, check = f"token ada --jwt-key-file {FILE}", "check-config --strict /dev/null"
    public = f"--public 127.0.0.1:{HTTP_PORT} --public-module shop:Cart --jwt-issuer {PEER} --jwt-audience shop"
    return [
        Kind("capabilities: grün\nmax-mailbox: 77\n", f"check-config {FILE}", lambda o: "grün" in o and " 77 " in o),
        Kind(
            "sesame\n",
            f"run --name a@127.0.0.1 --listen 127.0.0.1 --cookie-file {FILE}",
            lambda _: "a@127.0.0.1" in mesh("nodes --node a@127.0.0.1 --cookie sesame"),
        ),
        Kind("first\nlast\n", f"run --http 127.0.0.1:{HTTP_PORT} --http-token-file {FILE}", admits_tokens),
        Kind(SECRET + "\n", token, is_signed),
        Kind(jwk_set, token, is_signed),
        Kind(key, token + " --jwt-issuer me --jwt-audience shop"),
        Kind("'127.0.0.1'.\n", f"run {NODE} --erlang-hosts --erlang-hosts-file {FILE}"),
        Kind(cert, f"run {NODE} --tls-cert {FILE} --tls-key 127.0.0.1.key --tls-ca ca.pem"),
        Kind(key, f"run {NODE} --tls-cert 127.0.0.1.pem --tls-key {FILE} --tls-ca ca.pem"),
        Kind(long_ca, f"run {NODE} --tls-cert 127.0.0.1.pem --tls-key 127.0.0.1.key --tls-ca {FILE}"),
        Kind(ca, f"{check} --otlp {PEER} --otlp-ca {FILE}"),
        Kind(ca, f"{check} --service shop,url={PEER},ca={FILE}"),
        Kind(ca, f"{check} {public} --jwt-ca-file {FILE}"),
        Kind(EXPORT, f"import {FILE} --store store.db", is_imported),
        Kind('"grün"\n{:ok,\n 2}\n', "shell", lambda output: output.startswith('"grün"\n{:ok, 2}\n'), "standard input"),
    ]


def check_kind(kind: Kind) -> None:
    for form, encode in READ.items():
        save(encode(kind.text))
        with started(kind.command, "is ready") as output:
            assert "is ready" in output or output.endswith("exit code 0"), (kind.command, form, output)
            assert kind.has_effect(output), (kind.command, form, output)
    for form, encode in REFUSED.items():
        save(encode(kind.text))
        with started(kind.command, "is ready") as output:
            refusals = [line for line in output.splitlines() if "the text is not UTF-8" in line]
            assert refusals and f"{kind.name}:" in refusals[0], (kind.command, form, output)
            assert output.endswith(("exit code 1", "exit code 2")), (kind.command, form, output)
            assert "grün" not in output and not Path("store.db").exists(), (kind.command, form, output)


def a_piped_script_stops_at_the_line() -> None:
    done = subprocess.run([MESH, "shell"], input=b'1\n"\xfc"\n3\n', capture_output=True, timeout=PATIENCE_S)
    assert (done.returncode, done.stdout) == (1, b"1\n"), done
    assert b"standard input:2: the text is not UTF-8" in done.stderr, done


def a_secret_may_be_binary() -> None:
    for contents, last_line in (b"\xfc\0\x8b", "is ready"), (SECRET.encode("utf-16"), f"{FILE} is UTF-16"):
        save(contents)
        with started(f"run --secret key={FILE}", last_line) as output:
            assert last_line in output, output


def main() -> None:
    with temporary_folder() as folder:
        os.chdir(folder)
        os.environ.update(HOME=str(folder), ERL_EPMD_PORT=EPMD_PORT, ERL_EPMD_ADDRESS="127.0.0.1")
        save(b"")
        with started("epmd", "epmd listening"):
            for kind in kinds():
                check_kind(kind)
            a_piped_script_stops_at_the_line()
            a_secret_may_be_binary()


main()
