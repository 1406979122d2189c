/* Tests the page of examples/chat in Chromium, at the size of a phone. Ada uses the page's own client, and Bob the npm
 * package `phoenix`. The first five tests depend on earlier ones.
 *   chat.mjs [WORDS]    only the tests whose names contain WORDS
 * SCREENSHOTS=FOLDER keeps pictures, of which chat.png is that of the manual. */
import {strict as assert} from "node:assert";
import {readdirSync, rmSync} from "node:fs";
import {finish, home, launchChromium, PATIENCE_MS, pagePort, publicPort, start, test, until} from "./live_stage.mjs";
import {findFaintTexts, interceptSockets, sees} from "./pages.mjs";

const MARKUP = '<img src=x onerror="alert(1)">';
const site = `http://127.0.0.1:${pagePort}/`;

let printed = "";
const flags = ["--mesh", process.env.MESH, "--module", "build/clients/chat.so", "--data", `${home}/chat`];
const demo = start("examples/chat/demo.py", [...flags, "--port", pagePort, "--public-port", publicPort]);
demo.stdout.on("data", (text) => {
    printed += text;
});
await until("the demo prints its address", async () => printed.includes(site));

const browser = await launchChromium();
const faults = []; // exceptions, dialogs, and requests to other hosts

async function phone(colorScheme, usesNpm = false) {
    const viewport = {width: 390, height: 664};
    const page = await browser.newPage({viewport, colorScheme, deviceScaleFactor: 2, isMobile: true, hasTouch: true});
    page.setDefaultTimeout(PATIENCE_MS / 2);
    page.on("pageerror", (error) => faults.push(error.stack));
    page.on("dialog", (dialog) => faults.push(dialog.message()));
    page.on("request", (request) => request.url().startsWith(site) || faults.push(request.url()));
    const path = "build/clients/node_modules/phoenix/priv/static/phoenix.mjs";
    if (usesNpm) await page.route("**/phoenix.js", (route) => route.fulfill({path, contentType: "text/javascript"}));
    return page;
}

const click = (page, name) => page.getByRole("button", {name, exact: true}).click();
const linesOf = (page) => page.locator("#lines .text").allTextContents();
const unconfirmedOf = (page) => page.locator("#outbox .text").allTextContents();
const hears = (page, text) => sees(page.locator("#lines"), text);
const nodePid = () => Number([...printed.matchAll(/kill -9 (\d+)/g)].at(-1)[1]);

const folder = process.env.SCREENSHOTS;
const pictures = {};

async function picture(page, name) {
    if (folder) pictures[name] = await page.screenshot({path: `${folder}/chat-${name}.png`});
}

/** Puts pictures side by side, for the manual. */
async function compose(...names) {
    const page = await browser.newPage({viewport: {width: 1236, height: 666}});
    const style = "width: 390px; border: 1px solid #98a6b6; border-radius: 20px";
    const source = (name) => `data:image/png;base64,${pictures[name].toString("base64")}`;
    const images = names.map((name) => `<img style="${style}" src="${source(name)}">`);
    await page.setContent(`<body style="margin: 0; display: flex; gap: 30px">${images.join("")}`);
    await page.screenshot({path: `${folder}/chat.png`, omitBackground: true});
}

async function enter(page, name, room) {
    await page.goto(site);
    await page.getByLabel("Your name").fill(name);
    await page.getByLabel("Room", {exact: true}).fill(room);
    await picture(page, "login");
    await click(page, "Join");
}

async function say(page, text) {
    await page.getByLabel("Message", {exact: true}).fill(text);
    await click(page, "Send");
    await hears(page, text);
}

/** Submits messages at once, without waiting for the room. */
function submit(page, ...texts) {
    return page.getByLabel("Message", {exact: true}).evaluate((input, all) => {
        for (input.value of all) input.form.requestSubmit();
    }, texts);
}

const numbered = (word, length) => Array.from({length}, (_, i) => `${word} ${i}`);

const [ada, bob] = [await phone("light"), await phone("dark", true)];

await test("chat: only members join", async () => {
    await enter(ada, "Ada", "launch");
    await say(ada, "Is the release ready?");
    await enter(bob, "Bob", "launch");
    await sees(bob, "This room is for members only.");
    assert.deepEqual(await linesOf(bob), []);
    await picture(bob, "refused");
    await click(ada, "People");
    for (const name of ["Bob", "Grace"]) {
        await ada.getByLabel("Name to invite").fill(name);
        await click(ada, "Invite");
    }
    await Promise.all([sees(bob, "Is the release ready?"), sees(ada, "2 online"), sees(ada, "away")]);
    await picture(ada, "people");
    await click(ada, "People");
});

await test("chat: the pages reconnect after the node is killed", async () => {
    await say(bob, "Almost. What happens if the node dies while we talk?");
    await say(ada, "Try it.");
    await say(bob, "kill -9, then.");
    demo.kill("SIGSTOP"); // delays the restart
    try {
        process.kill(nodePid(), "SIGKILL");
        await Promise.all([ada, bob].map((page) => sees(page, "Reconnecting…")));
        await picture(bob, "reconnecting");
    } finally {
        demo.kill("SIGCONT");
    }
    await Promise.all([ada, bob].map((page) => sees(page, "2 online")));
    await say(ada, "Back already, and every line is still here.");
    await say(bob, "Ship it.");
    await sees(ada, "Ship it.");
    assert.equal((await linesOf(ada)).length, 6);
    assert.deepEqual(await linesOf(bob), await linesOf(ada));
    await Promise.all([picture(ada, "light"), picture(bob, "dark")]);
});

await test("chat: a removed member sees no more", async () => {
    await click(ada, "People");
    await ada.getByRole("listitem").filter({hasText: "Bob"}).getByRole("button").click();
    await Promise.all([sees(bob, "The owner has removed you from this room."), sees(ada, "1 online")]);
    assert.deepEqual(await linesOf(bob), []);
});

await test("chat: names and messages stay text, and fit the screen", async () => {
    await Promise.all([enter(ada, MARKUP, MARKUP), enter(bob, MARKUP, MARKUP)]);
    for (const text of [MARKUP, "W".repeat(300), "שלום, 世界"]) await Promise.all([say(ada, text), hears(bob, text)]);
    await click(bob, "People");
    await picture(bob, "odd");
    assert.equal(await bob.locator("img").count(), 0);
    const widths = await bob.evaluate(() => [document.body, document.querySelector("main")].map((e) => e.scrollWidth));
    assert.deepEqual(widths, [390, 390]);
});

await test("chat: earlier messages, and presence in the lobby", async () => {
    const texts = numbered("line", 53);
    await enter(ada, "Ada", "lobby");
    await sees(ada, "1 online");
    await submit(ada, ...texts);
    await hears(ada, texts.at(-1));
    await enter(bob, "__proto__", "lobby");
    await click(ada, "People");
    await Promise.all([sees(ada, "2 online"), sees(ada, "__proto__")]);
    await click(bob, "Show earlier messages");
    await sees(bob, texts[0]);
    assert.deepEqual(await linesOf(bob), texts);
    await bob.close();
    await sees(ada, "1 online");
});

/* ---- Faults. Each test has a room of its own, and runs with both clients. ---- */

let rooms = 0;

async function invite(owner, name) {
    await owner.getByLabel("Name to invite").fill(name);
    await click(owner, "Invite");
}

/** Runs a test in which Ada owns the room, and Bob is a member whose sockets pass through `link`. */
async function testFault(name, steps) {
    for (const usesNpm of [false, true]) {
        await test(`chat, ${usesNpm ? "npm" : "own"} client: ${name}`, async () => {
            const [owner, member] = [await phone("light"), await phone(usesNpm ? "dark" : "light", usesNpm)];
            const link = await interceptSockets(member);
            const room = `room ${++rooms}`;
            try {
                await owner.goto(`${site}?${new URLSearchParams({name: "Ada", room})}`);
                await click(owner, "People");
                await invite(owner, "Bob");
                await sees(owner, "away");
                await member.goto(`${site}?${new URLSearchParams({name: "Bob", room})}`);
                await Promise.all([sees(owner, "2 online"), sees(member, "2 online")]);
                await steps(owner, member, link);
            } finally {
                await Promise.all([owner.close(), member.close()]);
            }
        });
    }
}

/** Checks that both pages show exactly these messages. A further message proves that no repeat is on its way. */
async function assertDelivered(owner, member, texts) {
    await say(member, "That is all.");
    await hears(owner, "That is all.");
    for (const page of [owner, member]) assert.deepEqual(await linesOf(page), [...texts, "That is all."]);
    assert.deepEqual(await unconfirmedOf(member), []);
}

await testFault("messages to a frozen node stay visible, and arrive once after its kill", async (owner, member) => {
    const texts = ["one", "two", "two"];
    const pid = nodePid();
    process.kill(pid, "SIGSTOP");
    try {
        await submit(member, ...texts);
        assert.deepEqual(await member.locator(".text").allTextContents(), texts);
        await picture(member, "unconfirmed");
    } finally {
        process.kill(pid, "SIGKILL");
        await until("the node has restarted", async () => nodePid() !== pid);
    }
    await assertDelivered(owner, member, texts);
});

await testFault("a message whose reply is lost arrives once", async (owner, member, link) => {
    link.deafen();
    await submit(member, "once");
    await hears(owner, "once");
    await link.cut();
    await sees(member, "Reconnecting…");
    link.restore();
    await hears(member, "once");
    assert.equal(await member.getByLabel("Message", {exact: true}).inputValue(), "");
    await assertDelivered(owner, member, ["once"]);
});

await testFault("a reload neither loses nor doubles a message, even an old one", async (owner, member, link) => {
    const later = numbered("later", 60);
    link.deafen();
    await submit(member, "delivered");
    await hears(owner, "delivered");
    await link.cut();
    await submit(member, "typed offline");
    await submit(owner, ...later);
    await hears(owner, later.at(-1));
    await member.reload();
    await sees(member, "Reconnecting…");
    assert.deepEqual(await unconfirmedOf(member), ["delivered", "typed offline"]);
    link.restore();
    await hears(member, later[0]);
    await assertDelivered(owner, member, ["delivered", ...later, "typed offline"]);
});

await testFault("a refused message stays with its reason, and holds up no other", async (owner, member) => {
    const long = "long ".repeat(1000).trim();
    await submit(member, long, "short");
    await hears(owner, "short");
    await member.reload();
    await sees(member, "Not sent. The message is empty or too long.");
    assert.deepEqual(await unconfirmedOf(member), [long]);
    await picture(member, "too-long");
    await click(member, "Discard");
    await assertDelivered(owner, member, ["short"]);
});

await testFault("a removed member gets in when he is invited again", async (owner, member) => {
    await say(owner, "before");
    await click(owner, "Remove");
    await Promise.all([sees(member, "The owner has removed you from this room."), sees(owner, "1 online")]);
    await invite(owner, "Bob");
    await sees(member, "2 online");
    assert.equal(await member.locator("#notice").textContent(), "");
    await assertDelivered(owner, member, ["before"]);
});

await testFault("a reader keeps the place across a reconnect, and misses nothing", async (owner, member, link) => {
    const [old, missed] = [numbered("old", 60), numbered("missed", 110)];
    await submit(owner, ...old);
    await hears(member, old.at(-1));
    const line = member.getByText("old 5", {exact: true});
    await line.scrollIntoViewIfNeeded();
    const place = (await line.boundingBox()).y;
    await link.cut();
    await submit(owner, ...missed);
    await hears(owner, missed.at(-1));
    link.restore();
    await Promise.all([hears(member, missed[0]), hears(member, missed.at(-1))]);
    assert.deepEqual(await linesOf(member), [...old, ...missed]);
    assert(Math.abs((await line.boundingBox()).y - place) < 2, "the line has moved");
});

await testFault("a page drops the lines of a history that was deleted", async (owner, member, link) => {
    await submit(owner, "old 0", "old 1");
    await hears(member, "old 1");
    await link.cut();
    demo.kill("SIGSTOP"); // delays the restart
    try {
        process.kill(nodePid(), "SIGKILL");
        await sees(owner, "Reconnecting…");
        for (const file of readdirSync(`${home}/chat`)) if (file.startsWith("chat.db")) rmSync(`${home}/chat/${file}`);
    } finally {
        demo.kill("SIGCONT");
    }
    await sees(owner, "1 online");
    await invite(owner, "Bob");
    const texts = numbered("new", 3);
    await submit(owner, ...texts);
    await hears(owner, texts.at(-1));
    link.restore();
    await assertDelivered(owner, member, texts);
});

await testFault("a page without a connection shows nobody as online", async (_owner, member, link) => {
    await click(member, "People");
    await link.cut();
    await sees(member, "Reconnecting…");
    assert.doesNotMatch(await member.locator("#people").innerText(), /online|away/);
});

await test("chat: a line has its date, and every text has enough contrast", async () => {
    for (const scheme of ["light", "dark"]) {
        const page = await phone(scheme);
        await enter(page, "Ada", scheme);
        await say(page, "Can you read this?");
        assert.deepEqual(await page.evaluate(findFaintTexts), []);
        assert.match(await page.locator("time").textContent(), /\d{4}/);
        await page.close();
    }
});

await test("chat: no exception, and no request to another host", async () => assert.deepEqual(faults, []));
if (folder) await compose("people", "light", "reconnecting");
await browser.close();
finish();
