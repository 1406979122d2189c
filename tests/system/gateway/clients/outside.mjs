/* Tests examples/billing and the modules of docs/outside.md against `standardwebhooks`, `phoenix` and an issuer of
 * OAuth2 tokens. The node and this program share a wall clock, which the tests move forward. */
import {strict as assert} from "node:assert";
import {execFileSync} from "node:child_process";
import {randomBytes} from "node:crypto";
import {EventEmitter, once} from "node:events";
import {readdirSync, readFileSync, writeFileSync} from "node:fs";
import {createServer} from "node:http";
import {text} from "node:stream/consumers";
import {env, finish, fromNpm, home, httpPort, publicPort, startNode, test, until} from "./live_stage.mjs";

const {Webhook} = fromNpm("standardwebhooks");
const {Socket} = fromNpm("phoenix");

/* ---- The modules and the clock ---- */

function compile(compiler, language, name, input) {
    const flags = ["-shared", "-fPIC", "-I", "include", "-I", "tests/chaos/modules", "-o", `${home}/${name}.so`];
    execFileSync(compiler, [...flags, ...language, "-"], {input});
}

const page = readFileSync("docs/outside.md", "utf8");
const block = (heading) => page.split(`\n## ${heading}\n`)[1].split("```cpp file\n")[1].split("```")[0];
const guide = [
    ...["Use a token that expires", "Stream to browsers", "Send a webhook", "Receive a webhook"].map(block),
    readFileSync("tests/system/gateway/clients/order.cpp", "utf8"),
];
const [cc, cxx] = [process.env.CC ?? "cc", process.env.CXX ?? "c++"];
compile(cxx, ["-std=c++17", "-x", "c++"], "guide", guide.join("\n").replace('"Customer"', '"Payer"'));
compile(cc, ["-std=c11", "-x", "c"], "billing", readFileSync("examples/billing/billing.c"));
compile(cc, ["-x", "c"], "clock", readFileSync("tests/chaos/modules/wall_clock.c"));

const systemNow = Date.now;
let offsetS = 0;
Date.now = () => systemNow() + 1000 * offsetS;
writeFileSync(`${home}/clock`, Buffer.alloc(8));

function advance(seconds) {
    offsetS += seconds;
    writeFileSync(`${home}/clock`, BigInt64Array.of(BigInt(offsetS)), {flag: "r+"});
}

/* ---- The other services, and the node ---- */

const services = new EventEmitter(); // emits the path of each request
const server = createServer(async (request, response) => {
    const body = await text(request);
    const respond = (status, content = "", headers = {}) => response.writeHead(status, headers).end(content);
    if (!services.emit(request.url, {headers: request.headers, body, respond})) respond(404);
}).listen(0, "127.0.0.1");
await once(server, "listening");
const site = `http://127.0.0.1:${server.address().port}`;

const issue = () => `whsec_${randomBytes(32).toString("base64")}`;
const secrets = {in: issue(), out: issue(), "hook-key": issue(), client: "shop:password"};
const flags = ["--module", `${home}/guide.so`, "--module", `${home}/billing.so`, "--capability", "shop"];
flags.push("--store", `${home}/shop.db`, "--http", `127.0.0.1:${httpPort}`, "--fetch-allow", "127.0.0.1");
flags.push("--public", `127.0.0.1:${publicPort}`, "--public-module", "shop:Chat=anonymous");
flags.push("--public-hook", "/usage/{id}=shop:Customer:{id}", "--public-hook", "/pay/{id}=shop:Payer:{id}");
for (const service of ["auth,basic=client", "payments", "model"]) flags.push("--service", `${service},url=${site}`);
for (const [name, value] of Object.entries(secrets)) {
    writeFileSync(`${home}/${name}.key`, `${value}\n`);
    flags.push("--secret", `${name}=${home}/${name}.key`);
}
Object.assign(env, {LD_PRELOAD: `${home}/clock.so`, MESH_CHAOS_CLOCK: `${home}/clock`, no_proxy: "127.0.0.1"});
const node = await startNode("shop", ...flags);

async function call(address, ...message) {
    const body = JSON.stringify(message.length > 1 ? {$tuple: message} : message[0]);
    const headers = {"Content-Type": "application/json"};
    const response = await fetch(`http://127.0.0.1:${httpPort}/call/shop/${address}`, {method: "POST", headers, body});
    assert.equal(response.status, 200);
    return response.text();
}

/** Runs `cause`, and returns the next request for a path. */
async function requestAfter(path, cause) {
    const [[request]] = await Promise.all([once(services, path), cause()]);
    return request;
}

/* ---- Webhooks ---- */

async function checkReceiver(path, secret, event) {
    const body = JSON.stringify(event);
    const send = async (signers, ageS = 0, sent = body) => {
        const time = new Date(Date.now() - 1000 * ageS);
        const headers = {
            "webhook-id": "msg_1",
            "webhook-timestamp": Math.floor(time / 1000),
            "webhook-signature": signers.map((each) => new Webhook(each).sign("msg_1", time, body)).join(" "),
        };
        return (await fetch(`http://127.0.0.1:${publicPort}${path}`, {method: "POST", headers, body: sent})).status;
    };
    assert.equal((await fetch(`http://127.0.0.1:${publicPort}${path}`, {method: "POST", body})).status, 401);
    assert.deepEqual([await send([issue()]), await send([secret], 0, `${body} `)], [401, 401]);
    assert.deepEqual([await send([secret], 400), await send([secret], -400)], [401, 401]);
    assert.deepEqual([await send([secret], 200), await send([secret], -200)], [204, 204]);
    assert.deepEqual([await send([issue(), secret]), await send([secret, issue()])], [204, 204]);
}

/** Fails the first attempt, and returns the payload of the one after an outage of ten minutes. */
async function checkSender(path, secret, cause) {
    const verify = ({body, headers}) => new Webhook(secret).verify(body, headers);
    const first = await requestAfter(path, cause);
    verify(first);
    advance(600);
    assert.throws(() => verify(first), /too old/);
    const second = await requestAfter(path, () => first.respond(503));
    second.respond(204);
    assert.equal(second.headers["webhook-id"], first.headers["webhook-id"]);
    return verify(second);
}

await test("billing: an event is verified, and its bill arrives after a long outage", async () => {
    const event = {id: "e1", customer: "ada", cents: 250, zone: "UTC", url: `${site}/bills`};
    await checkReceiver("/usage/ada", secrets.in, event);
    const bill = await checkSender("/bills", secrets.out, () => call("Customer/ada", ":bill"));
    assert.deepEqual(bill, {customer: "ada", number: 1, cents: 250});
    await until("the bill is confirmed", async () => /pending":0/.test(await call("Customer/ada", ":state")));
});

await test("guide: a webhook is verified", () =>
    checkReceiver("/pay/ada", secrets["hook-key"], {id: "p1", customer: "ada", cents: 900}));

await test("guide: a webhook arrives after a long outage", async () => {
    const notify = () => call("Notifier/ada", ":notify", `${site}/news`, '{"text": "é"}');
    assert.deepEqual(await checkSender("/news", secrets["hook-key"], notify), {text: "é"});
});

/* ---- Streams ---- */

await test("guide: a stream with a skipped event or an error is not done", async () => {
    const socket = new Socket(`ws://127.0.0.1:${publicPort}/socket`, {transport: fromNpm("ws")});
    socket.connect();
    const channel = socket.channel("shop:Chat:main");
    const endings = new EventEmitter();
    for (const name of ["done", "failed"]) channel.on(name, (answer) => endings.emit("end", name, answer.text));
    await new Promise((resolve) => channel.join().receive("ok", resolve));
    for (const [rest, expected] of [
        ['data: {"text": "44"}\n\ndata: [DONE]', ["done", "144"]],
        ['data: {"text": [4]}\n\ndata: {"text": "4"}', ["failed", "14"]],
        ['event: error\ndata: {"error": "overloaded"}', ["failed", "1"]],
    ]) {
        const model = await requestAfter("/complete", () => channel.push("ask", {text: "12 * 12?"}));
        model.respond(200, `data: {"text": "1"}\n\n${rest}\n\n`, {"Content-Type": "text/event-stream"});
        assert.deepEqual(await once(endings, "end"), expected);
    }
    socket.disconnect();
});

/* ---- Tokens. This test stops the node ---- */

await test("guide: a token is shared, renewed after it expires, and never saved", async () => {
    const tokens = [];
    let failures = 1;
    services.on("/token", ({headers, body, respond}) => {
        assert.equal(`${headers.authorization} ${body}`, `Basic ${btoa(secrets.client)} grant_type=client_credentials`);
        if (failures-- > 0) return respond(503);
        tokens.push(randomBytes(16).toString("hex"));
        respond(200, JSON.stringify({access_token: tokens.at(-1), token_type: "Bearer", expires_in: 3600}));
    });
    const first = await requestAfter("/charges", () => call("Order/first-order", ":pay"));
    const other = await requestAfter("/charges", () => call("Order/other-order", ":pay"));
    other.respond(201);
    advance(3600);
    const retry = await requestAfter("/charges", () => first.respond(503));
    assert.equal(tokens.length, 2);
    assert.deepEqual(
        [first, other, retry].map(({headers}) => headers.authorization),
        [tokens[0], tokens[0], tokens[1]].map((each) => `Bearer ${each}`),
    );

    const written = () => readdirSync(home).filter((name) => /^shop\.db|\.log$/.test(name));
    const isWritten = (word) => written().some((name) => readFileSync(`${home}/${name}`).includes(word));
    assert.deepEqual(["/charges", ...tokens].map(isWritten), [true, false, false]);
    retry.respond(201);
    await until("the order is paid", async () => /201/.test(await call("Order/first-order", ":outcome")));
    node.kill(); // a stop saves the processes that are not durable
    await once(node, "exit");
    assert.deepEqual(["first-order", ...tokens].map(isWritten), [true, false, false]);
});
finish();
