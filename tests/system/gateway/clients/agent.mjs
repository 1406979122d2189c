/* Tests the page of examples/agent in Chromium, in a wide tab and a phone's. The test plays the model, so it decides
 * when each token arrives. Later tests depend on earlier ones. SCREENSHOTS=FOLDER keeps pictures. */
import {strict as assert} from "node:assert";
import {on, once} from "node:events";
import {readdirSync, readFileSync, writeFileSync} from "node:fs";
import {createServer} from "node:http";
import {json} from "node:stream/consumers";
import {finish, home, launchChromium, PATIENCE_MS, pagePort, publicPort, start, test, until} from "./live_stage.mjs";
import {findFaintTexts, interceptSockets, sees} from "./pages.mjs";

const MARKUP = '<img src=x onerror="alert(1)">';
const KEY = "sk-not-a-real-key";
const site = `http://127.0.0.1:${pagePort}/`;

/* ---- The model ---- */

const model = createServer().listen(0, "127.0.0.1");
const requests = on(model, "request");
await once(model, "listening");

/** Waits for the next request, and begins its stream. */
async function nextAnswer() {
    const [request, response] = (await requests.next()).value;
    const send = (data) => response.write(`data: ${JSON.stringify(data)}\n\n`);
    const body = await json(request);
    response.writeHead(200, {"Content-Type": "text/event-stream"});
    send({choices: [{delta: {role: "assistant", content: null}}]});
    const say = (content) => send({choices: [{delta: {content}, finish_reason: null}]});
    const end = () => {
        send({choices: [{delta: {}, finish_reason: "stop"}]});
        send({choices: [], usage: {total_tokens: 9}});
        response.end("data: [DONE]\n\n");
    };
    return {request, body, send, say, end, closed: once(response, "close")};
}

/* ---- The demo and its pages ---- */

let printed;

async function startDemo(...more) {
    const flags = ["--mesh", process.env.MESH, "--module", "build/clients/agent.so", "--data", `${home}/agent`];
    const child = start("examples/agent/demo.py", [...flags, "--port", pagePort, "--public-port", publicPort, ...more]);
    printed = "";
    child.stdout.on("data", (text) => {
        printed += text;
    });
    await until("the demo prints its address", async () => printed.includes(site));
    return child;
}

const nodePid = () => Number([...printed.matchAll(/kill -9 (\d+)/g)].at(-1)[1]);
writeFileSync(`${home}/model.key`, `${KEY}\n`);
const url = `http://127.0.0.1:${model.address().port}/v1`;
const demo = await startDemo("--url", url, "--model", "tiny", "--key-file", `${home}/model.key`);
const browser = await launchChromium();
const faults = []; // exceptions, dialogs, and requests to other hosts

const links = new Map();

async function open(options) {
    const page = await browser.newPage(options);
    page.setDefaultTimeout(PATIENCE_MS / 2);
    page.on("pageerror", (error) => faults.push(error.stack));
    page.on("dialog", (dialog) => faults.push(dialog.message()));
    page.on("request", (request) => request.url().startsWith(site) || faults.push(request.url()));
    links.set(page, await interceptSockets(page));
    await page.goto(site);
    return page;
}

const wide = await open({viewport: {width: 1000, height: 700}});
const phone = await open({viewport: {width: 360, height: 664}, colorScheme: "dark", isMobile: true, hasTouch: true});
const tabs = [wide, phone];
const bothSee = (text) => Promise.all(tabs.map((page) => page.getByText(text, {exact: true}).waitFor()));
const bothAreIdle = () => Promise.all(tabs.map((page) => page.locator("#send:enabled").waitFor()));

async function pictures(name) {
    const folder = process.env.SCREENSHOTS;
    if (folder)
        for (const [i, page] of tabs.entries()) await page.screenshot({path: `${folder}/agent-${name}-${i}.png`});
}

/** Asks with the keyboard alone. */
async function ask(question) {
    await bothAreIdle();
    await wide.keyboard.insertText(question);
    await wide.keyboard.press("Enter");
}

await test("agent: both tabs see the answer as it streams, also one that joins late", async () => {
    await ask("Hi");
    const answer = await nextAnswer();
    assert.deepEqual(
        [answer.request.url, answer.request.headers.authorization],
        ["/v1/chat/completions", `Bearer ${KEY}`],
    );
    assert.deepEqual(answer.body, {model: "tiny", messages: [{role: "user", content: "Hi"}], stream: true});
    answer.say("Hel");
    await bothSee("Hel");
    await phone.reload();
    await Promise.all([bothSee("Hel"), bothSee("Model: tiny")]);
    answer.say("lo");
    answer.end();
    await bothAreIdle();
    await bothSee("Hello");
});

await test("agent: the button or Escape stops the answer in both tabs, and closes the request", async () => {
    const ways = {
        button: () => phone.getByRole("button", {name: "Stop"}).tap(),
        key: () => wide.keyboard.press("Escape"),
    };
    for (const [way, stop] of Object.entries(ways)) {
        await ask("Count");
        const answer = await nextAnswer();
        answer.say(`Up to the ${way}`);
        await bothSee(`Up to the ${way}`);
        await stop();
        await Promise.all([answer.closed, bothAreIdle()]);
    }
    assert.deepEqual(await phone.locator(".ending").allTextContents(), ["Stopped.", "Stopped."]);
});

await test("agent: after a kill, the answer begins again and finishes", async () => {
    await ask("Survive");
    const lost = await nextAnswer();
    lost.say("First try");
    await bothSee("First try");
    demo.kill("SIGSTOP"); // delays the restart
    try {
        process.kill(nodePid(), "SIGKILL");
        await bothSee("Reconnecting…");
        await pictures("reconnecting");
    } finally {
        demo.kill("SIGCONT");
    }
    const again = await nextAnswer();
    assert.deepEqual(again.body, lost.body);
    again.say("Second try");
    await bothSee("Second try");
    again.end();
    await bothAreIdle();
    const answers = ["Hello", "Up to the button", "Up to the key", "Second try"];
    for (const page of tabs) assert.deepEqual(await page.locator(".answer").allTextContents(), answers);
});

await test("agent: questions, answers and errors stay text, and fit the screen", async () => {
    await ask(MARKUP);
    const answer = await nextAnswer();
    answer.say(MARKUP + "W".repeat(100));
    answer.send({error: {message: MARKUP, type: "server_error"}});
    await bothSee(`No complete answer (error: ${MARKUP}).`);
    await pictures("error");
    assert.equal(await phone.locator("img").count(), 0);
    const widths = await phone.evaluate(() =>
        [document.body, document.querySelector("main")].map((e) => e.scrollWidth),
    );
    assert.deepEqual(widths, [360, 360]);
});

const questionsOf = (page) => page.locator(".mine .text").allTextContents();

async function answerWith(text) {
    const answer = await nextAnswer();
    answer.say(text);
    answer.end();
    await sees(phone.locator("#history"), text);
    return answer.body.messages.at(-1).content;
}

await test("agent: a question whose reply is lost stays visible, and is asked once", async () => {
    const link = links.get(wide);
    const before = await questionsOf(phone);
    link.deafen();
    try {
        await ask("Only once");
        await answerWith("Heard once");
        await link.cut();
        await wide.reload();
        await sees(wide, "Reconnecting…");
        assert.deepEqual(await questionsOf(wide), ["Only once"]);
        assert.deepEqual(await wide.evaluate(findFaintTexts), []);
    } finally {
        link.restore();
    }
    await bothSee("Heard once");
    await ask("Next");
    assert.equal(await answerWith("Heard next"), "Next");
    for (const page of tabs) assert.deepEqual(await questionsOf(page), [...before, "Only once", "Next"]);
});

await test("agent: a reconnect keeps the turns that the join no longer returns", async () => {
    for (let i = 0; i < 25; i++) {
        await ask(`Question ${i}`);
        await answerWith(`Answer ${i}`);
    }
    await bothAreIdle();
    const link = links.get(wide);
    const before = await questionsOf(wide);
    await link.cut();
    await sees(wide, "Reconnecting…");
    link.restore();
    await bothAreIdle();
    assert.deepEqual(await questionsOf(wide), before);
});

await test("agent: the key is in no command line, output or store", async () => {
    const inFolder = (folder) => readdirSync(folder).map((name) => `${folder}/${name}`);
    const files = [...inFolder(`${home}/agent`), ...inFolder(home).filter((path) => path.endsWith(".log"))];
    for (const path of [...files, `/proc/${demo.pid}/cmdline`, `/proc/${nodePid()}/cmdline`])
        assert(!readFileSync(path).includes(KEY), path);
    assert(!printed.includes(KEY));
});

await test("agent: the terminal and the page say that the stand-in is one", async () => {
    demo.kill();
    await once(demo, "exit");
    await startDemo();
    assert.match(printed, /The model is a stand-in/);
    await Promise.all(tabs.map((page) => page.reload()));
    await bothSee("A stand-in sends canned answers. There is no model.");
    await ask("What is a virtual actor?");
    await Promise.all(tabs.map((page) => page.getByText("This is a canned answer").waitFor()));
    await pictures("stand-in");
});

await test("agent: no exception, and no request to another host", async () => assert.deepEqual(faults, []));
await browser.close();
finish();
