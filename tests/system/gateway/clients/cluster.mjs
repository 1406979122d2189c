/* Tests live clients whose room is on an unusual node: one that a handler has crashed, one behind access rules, and an
 * Elixir node.
 *   cluster.mjs [WORDS]    only the tests whose names contain WORDS */
import {strict as assert} from "node:assert";
import {execFileSync, spawnSync} from "node:child_process";
import {on, once} from "node:events";
import {finish, fromNpm, home, publicPort, ROUTES, start, startNode, startRooms, test, until} from "./live_stage.mjs";

const PEER = ["--connect", "gateway@127.0.0.1", "--wait-for", "1"];

/** Joins a room. Returns the reply, and functions to push an event and to read the next message. */
async function join(id = "r") {
    const ws = new (fromNpm("ws"))(`ws://${ROUTES.directly}/socket/websocket?vsn=2.0.0`);
    const inbox = on(ws, "message");
    const push = (event, ref = null) => ws.send(JSON.stringify(["1", ref, `live:Probe:${id}`, event, {}]));
    const next = async () => JSON.parse((await inbox.next()).value[0]).slice(3);
    await once(ws, "open");
    push("phx_join", "1");
    return {...(await next())[1], push, next, close: () => ws.terminate()};
}

/** Joins once the gateway has learned of the room's node. */
async function joinWhenKnown(id) {
    let client;
    await until("the capability is known", async () => {
        client?.close();
        client = await join(id);
        return client.response.reason !== "MESH_ENOCAPABILITY";
    });
    return client;
}

/** Asserts that a join and a request are refused with this error. */
async function isRefused(error, status) {
    const client = await joinWhenKnown();
    assert.deepEqual([client.status, client.response.reason], ["error", error]);
    const request = {method: "POST", headers: {"Content-Type": "application/json"}};
    const response = await fetch(`http://${ROUTES.directly}/request/live/Probe/r/echo`, request);
    assert.deepEqual([response.status, (await response.json()).error], [status, error]);
}

/** Runs a test beside a gateway without rooms. It adds its nodes to the list, which ends them. */
function withGateway(name, flags, steps) {
    return test(`cluster: ${name}`, async () => {
        const exposed = ["--public", `127.0.0.1:${publicPort}`, "--public-module", "live:Probe=anonymous"];
        const nodes = [await startNode("gateway", ...exposed, ...flags)];
        try {
            await steps(nodes);
        } finally {
            for (const node of nodes.reverse()) if (node.kill("SIGKILL")) await once(node, "exit");
        }
    });
}

start(process.env.MESH, ["epmd"]);

await withGateway("a quarantined room is refused, and its neighbour served", [], async (nodes) => {
    const flags = [...PEER, "--quarantine-ms", "3600000"];
    const crashed = once(await startRooms("rooms", "live", ...flags), "exit");
    const client = await joinWhenKnown();
    client.push("segfault");
    assert.equal((await client.next())[0], "phx_error");
    await crashed;
    nodes.push(await startRooms("rooms", "live", ...flags));
    assert.equal((await joinWhenKnown("other")).status, "ok");
    await isRefused("MESH_EBACKOFF", 429);
});

execFileSync(process.env.MESH, ["certificates", "127.0.0.1,web", "localhost,127.0.0.1,rooms"], {cwd: home});
function tls(host, mayCall) {
    const files = ["--tls-cert", `${home}/${host}.pem`, "--tls-key", `${home}/${host}.key`];
    return [...files, "--tls-ca", `${home}/ca.pem`, "--may-call", mayCall, "--may-serve", "live=rooms"];
}

await withGateway("a room that may call nothing is heard", tls("127.0.0.1", "live=web"), async (nodes) => {
    nodes.push(await startRooms("rooms", "live", ...PEER, ...tls("localhost", "live=web")));
    const [ada, bob] = [await joinWhenKnown(), await join()];
    ada.push("shout");
    assert.deepEqual([(await ada.next())[0], (await bob.next())[0]], ["heard", "heard"]);
    bob.close();
    assert.equal((await ada.next())[0], "left");
    ada.push("crash");
    assert.equal((await ada.next())[0], "phx_error");
});

await withGateway("a gateway that may not call is refused", tls("127.0.0.1", "live=rooms"), async (nodes) => {
    nodes.push(await startRooms("rooms", "live", ...PEER, ...tls("localhost", "live=rooms")));
    await isRefused("MESH_EDENIED", 403);
});

if (spawnSync("elixir", ["--version"]).error) console.log("skipped: an Elixir node, since there is no elixir");
else {
    await withGateway("a room on an Elixir node is refused", [], async (nodes) => {
        const code = `Code.require_file("tests/system/beam/elixir/mesh_peer.exs"); Mesh.Supervisor.start_link([])
            true = Node.connect(:"gateway@127.0.0.1"); Mesh.register_capabilities([:live]); Process.sleep(:infinity)`;
        const flags = ["--erl", "-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}"];
        nodes.push(start("elixir", ["--name", "e@127.0.0.1", "--cookie", "mesh", ...flags, "-e", code], "SIGKILL"));
        await isRefused("MESH_ENOCLIENTS", 501);
    });
}
finish();
