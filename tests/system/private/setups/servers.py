"""The servers of the guide "Deploy", and the shipped files of nginx and systemd."""
import re
from functools import partial

from hosts import Host, Shell
from machines import until
from manual import Block, Manual
from probes.ports import open_ports
from setups.setup import SAMPLE, Setup, create_named_secrets, start_node
from survey import survey
from world import World

GUIDE, RELEASE = "docs/deploy.md", "/home/owner/release"


def obtain_certificate(world: World, host: Host, configuration: str) -> None:
    """Puts a certificate where a file of nginx expects it."""
    certificate, key = re.findall(r"ssl_certificate(?:_key)? +(\S+);", world.manual.read(configuration))[:2]
    host.administer("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=example.com "
                    f"-out {certificate} -keyout {key}")


def play_guide(world: World) -> None:
    def step(name: str) -> str:
        return world.manual.block(GUIDE, f"^deploy: {name}$").text

    desk, database, nodes = world.host("desk"), world.host("db"), [world.host("one"), world.host("two")]
    desk.run(step("build"), Shell(variables={"CFLAGS": "-O0"}))
    desk.run(f"cat >votes.yml <<'END'\n{step('votes.yml')}END", Shell(folder=RELEASE))
    for host in database, *nodes:
        desk.copy(RELEASE, host)
    database.administer(step("database"), RELEASE)
    for host in nodes:
        host.administer(step("node").replace("host=one.", f"host={host.name}."), RELEASE).expect("is ready")
        obtain_certificate(world, host, "deploy/nginx/public.conf")
        host.administer(step("proxy"), RELEASE)
    nodes[0].administer(step("check"))
    survey(world, ports=8, store=True)


def play_unit_with_file(world: World) -> None:
    """The guide's single node, whose store is a file, beside the unit of epmd."""
    host = world.host()
    host.run(SAMPLE)
    host.administer("install -D /home/owner/game/game.so /opt/game/game.so")
    store = re.findall(r"`(store: \S+)`", world.manual.read(GUIDE))[0]
    host.write("/etc/mesh/NAME.yml", f"modules: [/opt/game/game.so]\ncapabilities: [game]\n{store}\n")
    host.administer(world.manual.block("deploy/systemd/mesh-epmd.service", "systemctl enable").text)
    until("epmd listens", lambda: open_ports(host))
    host.administer(world.manual.block("deploy/systemd/mesh@.service", "systemctl enable").text).expect("is ready")
    survey(world, ports=0, store=True)


def play_proxy(block: Block, world: World) -> None:
    """The file is installed unchanged, and the node is started as its comment says."""
    host = world.host()
    host.run(SAMPLE)
    create_named_secrets(world, host, block.text, "/home/owner")
    modules = "--module game/game.so --capability game --module /opt/build/examples/chat.so --capability chat"
    start_node(host, f"{block.text.replace('...', '')} {modules}", Shell())
    obtain_certificate(world, host, block.document)
    host.administer(f"cp /opt/tree/{block.document} /etc/nginx/conf.d && systemctl restart nginx")
    survey(world, ports=2)


def setups(manual: Manual) -> list[Setup]:
    def starts(prefix: str) -> list[Block]:
        return [block for block in manual.starts() if block.document.startswith(prefix)]

    return [Setup(GUIDE, play_guide, [manual.block(GUIDE, "^deploy: node$")], "pg_createcluster nginx"),
            Setup("deploy/systemd", play_unit_with_file, starts("deploy/systemd/")),
            *(Setup(str(block), partial(play_proxy, block), [block], "nginx") for block in starts("deploy/nginx/"))]
