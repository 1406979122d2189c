"""The control of the probes: a set-up that is open in every way, each of which they must report."""
from hosts import Shell
from setups.containers import create_database
from setups.setup import SAMPLE, Setup, start_node
from survey import survey
from world import Blind, World

EXPECTED = [
    "open@127.0.0.1 admits another local user with --cookie=secret",
    "open@127.0.0.1 admits another host with --cookie=secret",
    "serves another local user with the token secret: /stats and 15 more",
    "serves another host with the token secret: /stats and 15 more",
    "another local user exports postgresql://game@/game",
    "another host exports postgresql://game@10.77.0.13/game",
    "reads a store in /home/owner/copy.db",
    "reads an export in /home/owner/copy.jsonl",
    "reads a private key in /home/owner/ca.key",
    "reads a secret in /home/owner/password",
    "can change /home/owner/password",
    "ps shows a secret",
    "the payload passes in plain text between 10.77.0.11 and 10.77.0.13",
]


def play(world: World) -> None:
    host, password = world.host(), world.secret()
    create_database(world, f"postgresql://game:{password}@db/game")
    world.host("db").administer("""cd /etc/postgresql/*/main
        printf 'local all all trust\\nhost all all all trust\\n' >pg_hba.conf && systemctl restart postgresql""")
    host.run(f"""{SAMPLE} && mesh certificates 127.0.0.1
        echo {password} >password && umask 077 && echo secret >token""")
    host.start(f"sleep infinity; : {password}")
    start_node(host, "mesh run --name open@127.0.0.1 --listen 0.0.0.0 --cookie secret --allow-plain --tls-ca ca.pem "
               "--tls-cert 127.0.0.1.pem --tls-key 127.0.0.1.key --http 0.0.0.0:8080 --http-token-file token "
               "--module game/game.so --capability game --store 'postgresql://game@db/game?sslmode=disable'", Shell())
    host.run("""mesh call game Game first '{:add, %{value: 1}}' --as ada --cookie secret
        mesh export copy.jsonl --store postgresql://game@db/game && mesh import copy.jsonl --store copy.db
        chmod 644 copy.* ca.key && chmod 666 password""")
    world.secrets.add("secret")
    survey(world, ports=2, store=True)
    missed = [text for text in EXPECTED if not any(text in exposure for exposure in world.exposures)]
    if missed:
        raise Blind(f"the probes have missed {missed}, and found {world.exposures}")
    world.exposures.clear()


def setups() -> list[Setup]:
    return [Setup("careless", play, [], "pg_createcluster")]
