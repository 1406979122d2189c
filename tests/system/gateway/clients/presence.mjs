/* Tests presence with the rooms of examples/chat, two gateways, and enough clients for each gateway to share one state
 * among them. Later tests depend on earlier ones. */
import {strict as assert} from "node:assert";
import {finish, fromNpm, home, httpPort, proxyPort, publicPort, startNode, test, token, until} from "./live_stage.mjs";

const CLIENTS = 40; // of each gateway
globalThis.WebSocket = fromNpm("ws");
const {Presence, Socket} = fromNpm("phoenix");

const tokens = ["ada", "bob", "eve"].map((name) => token(name, "--create-key", "--topic", "chat:*"));
const open = (port) => ["--public", `127.0.0.1:${port}`, "--public-module", "chat:Room"];
const key = ["--jwt-key-file", `${home}/jwt.key`];
const rooms = ["--module", "build/clients/chat.so", "--capability", "chat", "--store", `${home}/chat.db`];
await startNode("rooms", ...rooms, ...open(publicPort), ...key, "--http", `127.0.0.1:${httpPort}`);
const gateway = await startNode("other", "--connect", "rooms@127.0.0.1", "--wait-for", "1", ...open(proxyPort), ...key);

let errors = 0;

function enter(port, number) {
    const socket = new Socket(`ws://127.0.0.1:${port}/socket`, {params: {token: tokens[number % tokens.length]}});
    socket.connect();
    const channel = socket.channel("chat:Room:lobby");
    channel.onError(() => errors++);
    channel.join();
    return new Presence(channel);
}

const crowd = (port) => Array.from({length: CLIENTS}, (_, number) => enter(port, number));
const refsOf = (client) => client.list((_, {metas}) => metas.map((meta) => meta.phx_ref)).flat();

function agree(clients) {
    return until(`${clients.length} clients see each other`, async () => {
        const views = new Set(clients.map((client) => refsOf(client).sort().join()));
        return views.size === 1 && refsOf(clients[0]).length === clients.length;
    });
}

async function saves() {
    const metrics = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text();
    return metrics.match(/^mesh_store_saved_total\S* (\d+)/m)[1];
}

const near = [enter(publicPort, 0)];

await test("presence: the clients of two gateways agree, without a save", async () => {
    await agree(near);
    const before = await saves();
    near.push(...crowd(publicPort));
    await agree(near);
    const far = crowd(proxyPort);
    await agree([...near, ...far]);
    assert.deepEqual([errors, await saves()], [0, before]);
});

await test("presence: the clients of a killed gateway leave", async () => {
    gateway.kill("SIGKILL");
    await agree(near);
});
finish();
