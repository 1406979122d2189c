/* Uses the rooms of examples/chat with each client of docs/reference/clients.md: the unchanged packages from npm, the
 * page's own client, Python's websocket-client, and the models of the others.
 *   libraries.mjs [WORDS]    only the tests whose names contain WORDS */
import {strict as assert} from "node:assert";
import {execFile} from "node:child_process";
import {once} from "node:events";
import {readFileSync} from "node:fs";
import {isDeepStrictEqual, promisify} from "node:util";
import * as live from "./live_stage.mjs";
import {MODELS} from "./models.mjs";

const WebSocket = live.fromNpm("ws");
globalThis.WebSocket = WebSocket;
const own = await import(`data:text/javascript;base64,${readFileSync("examples/chat/page/phoenix.js", "base64")}`);

const chatFlags = ["--module", "build/clients/chat.so", "--capability", "chat", "--store", `${live.home}/chat.db`];
await live.startAll();
await live.startNode("chat", ...chatFlags, "--connect", "gateway@127.0.0.1", "--wait-for", "2");
const tokenOf = (subject) => live.token(subject, "--topic", "chat:Room:*");
const becomes = (what, read, expected) => live.until(what, async () => isDeepStrictEqual(read(), expected));

await live.until("the gateway reaches the chat", async () => {
    const headers = {Authorization: `Bearer ${tokenOf("ada")}`, "Content-Type": "application/json"};
    const url = `http://${live.ROUTES.directly}/request/chat/Room/lobby/invite`;
    return (await fetch(url, {method: "POST", headers, body: '"bob"'})).status === 403;
});

/* ---- Real libraries ---- */

function accepted(push) {
    return new Promise((resolve, reject) => push.receive("ok", resolve).receive("error", reject));
}

/** Returns a function that lists who is present. phoenix-channels has functions in place of the class. */
function watchPresence(Presence, channel) {
    const describe = (key, {metas}) => `${key} ${metas.length}`;
    if (typeof Presence === "function") {
        const presence = new Presence(channel);
        return () => presence.list(describe).sort();
    }
    let state = {};
    for (const [event, sync] of Object.entries({presence_state: "syncState", presence_diff: "syncDiff"})) {
        channel.on(event, (payload) => {
            state = Presence[sync](state, payload);
        });
    }
    return () => Presence.list(state, describe).sort();
}

function enter(name, address, topic) {
    const {Socket, Presence} = name === "own" ? own : live.fromNpm(name);
    const transport = name === "phoenix-channels" ? undefined : WebSocket;
    const socket = new Socket(`ws://${address}/socket`, {transport, params: {token: tokenOf(name)}});
    socket.connect();
    const channel = socket.channel(topic);
    const client = {socket, channel, heard: [], present: watchPresence(Presence, channel)};
    channel.on("said", ({text}) => client.heard.push(text));
    client.joined = new Promise((resolve) => channel.join().receive("ok", resolve));
    return client;
}

await live.test("all libraries share a room, and agree on its lines and on who is present", async () => {
    const names = ["own", "phoenix", "phoenix-1.4", "phoenix-1.7", "phoenix-channels"];
    const clients = names.map((name) => enter(name, live.ROUTES.directly, "chat:Room:lobby"));
    const allSee = (subjects, joins) => {
        const expected = subjects.map((name) => `${name} ${name === "own" ? 1 : joins}`);
        return Promise.all(clients.map((client, i) => becomes(`presence in ${names[i]}`, client.present, expected)));
    };
    await allSee(names, 1);
    const seconds = names.slice(1).map((name) => enter(name, live.ROUTES["through nginx"], "chat:Room:lobby"));
    await allSee(names, 2);
    for (const [i, text] of names.entries()) await accepted(clients[i].channel.push("say", {id: text, text}));
    for (const client of [...clients, ...seconds]) await becomes("the lines", () => client.heard, names);
    for (const {channel} of seconds) channel.leave();
    await allSee(names, 1);
    clients.pop().socket.disconnect();
    await allSee(names.slice(0, -1), 1);
});

await live.test("the page's client holds its pushes until it has joined, and rejoined", async () => {
    const {socket, channel, heard} = enter("own", live.ROUTES.directly, "chat:Room:early");
    await Promise.all(["one", "two"].map((text) => accepted(channel.push("say", {id: text, text}))));
    await becomes("the first lines", () => heard, ["one", "two"]);
    socket.connection.terminate();
    await accepted(channel.push("say", {id: "three", text: "three"}));
    await becomes("all lines", () => heard, ["one", "two", "three"]);
});

for (const [route, address] of Object.entries(live.ROUTES)) {
    await live.test(`websocket-client, ${route}: joins without a listed origin`, async () => {
        const url = `ws://${address}/socket/websocket?token=${tokenOf("ada")}`;
        const args = ["tests/system/gateway/clients/python_client.py", url, "chat:Room:python"];
        assert.equal((await promisify(execFile)("/usr/bin/python3", args)).stdout, "ok\n");
    });
}

/* ---- Models ---- */

class ModelClient {
    frames = [];
    refs = 0;
    joinRef = null;

    constructor(model, subject, topic) {
        Object.assign(this, {model, topic});
        const url = `ws://${live.ROUTES.directly}/socket/websocket?${model.query(tokenOf(subject))}`;
        this.socket = new WebSocket(url, model.options);
        this.socket.on("message", (data) => this.frames.push(data.toString()));
        this.opened = once(this.socket, "open");
    }

    /** Waits for an event with this ref, and returns its payload. Every frame so far must be acceptable. */
    async receive(event, ref = null, topic = this.topic) {
        for (;;) {
            const found = this.frames.map(this.model.decode).find((m) => m.event === event && m.ref === ref);
            if (found?.topic === topic) return found.payload;
            await once(this.socket, "message");
        }
    }

    async push(event, payload, status = "ok", topic = this.topic) {
        const ref = String(++this.refs);
        if (event === "phx_join") this.joinRef = ref;
        await this.opened;
        this.socket.send(
            this.model.encode({joinRef: topic === "phoenix" ? null : this.joinRef, ref, topic, event, payload}),
        );
        const reply = await this.receive("phx_reply", ref, topic);
        assert.equal(reply.status, status, JSON.stringify(reply));
        return reply.response;
    }
}

for (const [name, model] of Object.entries(MODELS)) {
    await live.test(`the model of ${name} uses the chat, and accepts every frame`, async () => {
        const [ada, bob] = ["ada", "bob"].map((subject) => new ModelClient(model, subject, `chat:Room:é/${name}`));
        const text = '<a href="/">é😀</a>';
        await ada.push("heartbeat", {}, "ok", "phoenix");
        for (const topic of ["malformed", "live:Probe:forbidden"]) await ada.push("phx_join", {}, "error", topic);
        await ada.push("phx_join", {});
        await ada.receive("presence_diff");
        await bob.push("phx_join", {}, "error");
        await bob.push("say", {id: text, text}, "error");
        await ada.push("invite", {value: "bob"});
        await bob.push("phx_join", {});
        assert("ada" in (await bob.receive("presence_state")));
        await bob.push("say", {id: text, text});
        const said = await ada.receive("said");
        assert.equal(said.text, text);
        assert.deepEqual((await ada.push("earlier", {value: said.number + 1})).lines, [said]);
        for (const event of ["say", "unknown", "phx_reserved"])
            assert((await bob.push(event, {value: []}, "error")).reason);
        await ada.push("expel", {value: "bob"});
        assert.deepEqual(await bob.receive("phx_close", bob.joinRef), {reason: "ejected"});
        await ada.push("phx_leave", {});
        assert.deepEqual(await ada.receive("phx_close", ada.joinRef), {reason: "left"});
    });
}

live.finish();
