/* Runs the JavaScript of docs/live.md against the room of that page. Only its import and its port are replaced. */
import {strict as assert} from "node:assert";
import {execFileSync} from "node:child_process";
import {readFileSync} from "node:fs";
import {finish, fromNpm, home, publicPort, ROUTES, startNode, test, token, until} from "./live_stage.mjs";

const page = readFileSync("docs/live.md", "utf8");
const block = (language) => page.split(`\n\`\`\`${language}\n`)[1].split("\n```")[0];

await test("manual: the page of the chat room joins, speaks and hears", async () => {
    const compile = ["-std=c++17", "-shared", "-fPIC", "-I", "include", "-x", "c++", "-", "-o", `${home}/room.so`];
    execFileSync(process.env.CXX ?? "c++", compile, {input: block("cpp")});
    const ada = token("ada", "--create-key", "--topic", "chat:Room:*", "--claim", "role=admin");
    const flags = ["--module", `${home}/room.so`, "--capability", "chat", "--store", `${home}/chat.db`];
    flags.push("--public", `127.0.0.1:${publicPort}`, "--public-module", "chat:Room");
    await startNode("chat", ...flags, "--jwt-key-file", `${home}/jwt.key`);
    const headers = {Authorization: `Bearer ${ada}`, "Content-Type": "application/json"};
    const invite = `http://127.0.0.1:${publicPort}/request/chat/Room/den/invite`;
    const invited = await fetch(invite, {method: "POST", headers, body: '{"value": "ada"}'});
    assert.deepEqual(await invited.json(), {members: 1});

    globalThis.WebSocket = fromNpm("ws");
    const code = block("js").replace("127.0.0.1:18094", ROUTES.directly).split('from "phoenix";')[1];
    const run = new Function(
        "{Presence, Socket}",
        "fetchToken",
        `return (async () => {${code}\nreturn () => (online[0] === "ada" ? lines : []);})();`,
    );
    const open = (...tokens) => run(fromNpm("phoenix"), async () => (tokens.length > 0 ? tokens.shift() : ada));
    const hello = {from: "ada", text: "hello"};
    const first = await open();
    await until("the first page has its line", async () => first().length === 1);
    const second = await open("stale");
    await until("both pages have both lines", async () => first().length === 2 && second().length === 2);
    assert.deepEqual([...first(), ...second()], Array(4).fill(hello));

    let refusals = 0;
    globalThis.WebSocket = class extends globalThis.WebSocket {
        constructor(...args) {
            super(...args);
            this.on("error", () => refusals++);
        }
    };
    await open("stale", null);
    const attempts = ["stale", "stale", "stale", "stale"];
    const last = await open(...attempts);
    await until("a page that has retried four times has its line", async () => last().length === 3);
    assert.equal(refusals, 1 + attempts.length, "the page of a user who has logged out does not retry");
});
finish();
