/* Browser test: changes the cluster behind an open page, which must not keep showing what is no longer true, nor drop
 * what the user has typed. SCREENSHOTS is as for incidents.mjs.
 *   accuracy.mjs [WORDS]    only the tests whose names contain WORDS */
import {strict as assert} from "node:assert";
import {createDatabase} from "./database.mjs";
import {finding, named, picture} from "./findings.mjs";
import {
    admin,
    BANK,
    browser,
    call,
    card,
    click,
    command,
    confirmed,
    end,
    enter,
    find,
    front,
    home,
    join,
    mesh,
    OFFICE,
    post,
    sees,
    spare,
    startCluster,
    test,
    tokenFile,
    tuple,
    until,
} from "./stage.mjs";

/** @import {Locator, Page} from "playwright-core" */

const [READ, WRITE] = ["a-token-that-reads", "a-token-that-changes"];
const guarded = ["--http", spare[0], "--http-token-file", tokenFile(WRITE), "--http-read-token-file", tokenFile(READ)];
const DATED = /\w{3} \d+, \d{4}, \d\d:\d\d:\d\d/;
await startCluster({a: OFFICE, b: [...OFFICE, ...guarded], vault: BANK});

/** Waits until a text is gone. @param {Page | Locator} where @param {string | RegExp} text */
const loses = (where, text) => where.getByText(text).filter({visible: true}).first().waitFor({state: "detached"});

/** @param {Page} page @param {string} name */
const rowOf = (page, name) => card(page, "Nodes").locator("tr", {hasText: `${name}@127.0.0.1`});

/** @param {Page} page @param {string} title */
const figureOf = (page, title) => page.locator(".sums div").filter({hasText: title}).locator("dd");

/** Starts `mesh dashboard`, and returns its address. @param {string} name the node that it asks first */
async function dashboardOf(name) {
    const {line} = await mesh("dashboard", "--cookie", "mesh", "--node", `${name}@127.0.0.1`);
    return line.replace(/.* /, "");
}

/** @param {{pid: number}} node one without a cluster */
function stopAlone({pid}) {
    process.kill(pid);
    return until("the node has exited", async () => {
        try {
            return !process.kill(pid, 0);
        } catch {
            return true;
        }
    });
}

/* ---- Figures ---- */

await test("figures: a call that fails is one error", async (page) => {
    const total = async () => {
        /** @type {Answer<Stats>[]} */
        const answers = (await admin("stats")).nodes;
        return answers.reduce((sum, {value}) => sum + (value?.errors ?? 0), 0);
    };
    await sees(figureOf(page, "errors/s"), /^0$/);
    const before = await total();
    for (let i = 0; i < 30; i++) await post(`office/Nobody/${i}`, null);
    for (let i = 0; i < 10; i++) await post(`nowhere/Clerk/${i}`, null);
    await admin("sleep/office/Clerk/nobody", "POST"); // an action empties the cache of replies
    assert.equal((await total()) - before, 40);
    await sees(figureOf(page, "errors/s"), /^[\d.]*[1-9]/);
});

await test("figures: the charts name a node whose past they lack", async (page) => {
    const node = await join("mayfly");
    const hasHistory = async () => {
        /** @type {Answer<ClusterQueries["history"]>[]} */
        const answers = (await admin("history/3600")).nodes;
        return answers.some(({node, value}) => node.startsWith("mayfly") && value?.at_ms.length);
    };
    await until("it has a sample", hasHistory);
    await end("mayfly", node, "SIGKILL");
    await page.reload();
    await sees(page, /The charts lack the past .* mayfly@127.0.0.1/);
    await picture(page, "lost-past");
});

await test("figures: a pause is no crash", async (page) => {
    await end("dozer", await join("dozer"), "SIGKILL");
    const node = await join("dozer");
    process.kill(node.pid, "SIGSTOP");
    try {
        await named(page, "lost node", "dozer@127.0.0.1", /cannot reach it/);
        assert.equal(await finding(page, "restarts", "dozer").count(), 0);
    } finally {
        process.kill(node.pid, "SIGCONT");
    }
    await finding(page, "lost node", "dozer").waitFor({state: "detached"});
    assert.equal(await finding(page, "restarts", "dozer").count(), 0);
    await end("dozer", node);
});

/* ---- Nodes that end ---- */

await test("nodes: one that is drained and stopped is not red", async (page) => {
    const node = await join("retiree", ...OFFICE);
    await sees(rowOf(page, "retiree"), /^up$/);
    await command("drain", "retiree@127.0.0.1");
    await sees(rowOf(page, "retiree"), /^drained$/);
    await end("retiree", node);
    await sees(rowOf(page, "retiree"), /^left$/);
    assert.equal(await rowOf(page, "retiree").locator(".error").count(), 0);
    await sees(figureOf(page, "nodes"), /^\d+$/);
    await picture(page, "left");
});

for (const [signal, state] of /** @type {const} */ ([
    ["SIGKILL", "gone"],
    ["SIGTERM", "left"],
    ["SIGSTOP", "gone"],
]))
    await test(`nodes: mesh dashboard continues through another after ${signal}`, async (page) => {
        const name = signal.toLowerCase();
        const node = await join(name);
        await page.goto(await dashboardOf(name));
        await sees(rowOf(page, name), /^up$/);
        process.kill(node.pid, signal);
        await sees(rowOf(page, name), state);
        await sees(rowOf(page, "vault"), /^up$/);
        await page.reload();
        await sees(rowOf(page, "vault"), /^up$/);
        if (state === "gone") await sees(finding(page, "lost node", name), "without a stop");
        if (signal === "SIGSTOP") process.kill(node.pid, "SIGKILL");
    });

await test("nodes: mesh dashboard loses its node before a page is opened", async (page) => {
    const node = await join("early");
    const address = await dashboardOf("early");
    await end("early", node, "SIGKILL");
    await page.goto(address);
    await sees(rowOf(page, "vault"), /^up$/);
});

await test("nodes: none is shown as up while none answers", async (page) => {
    const node = await mesh("run", "--name", "hermit@127.0.0.1", "--cookie", "mesh", ...OFFICE);
    await page.goto(await dashboardOf("hermit"));
    await sees(rowOf(page, "hermit"), /^up$/);
    process.kill(node.pid, "SIGKILL");
    await sees(page.getByRole("alert"), /hermit@127.0.0.1 .* The data shown is out of date/);
    await sees(rowOf(page, "hermit"), /^unknown$/);
    await sees(page.locator("header"), DATED);
    await picture(page, "unreachable");
    await mesh("run", "--name", "hermit@127.0.0.1", "--cookie", "mesh", ...OFFICE);
    await sees(rowOf(page, "hermit"), /^up$/);
    await loses(page, "out of date");
});

/* ---- Tokens ---- */

await test(
    "tokens: a typo neither blocks the action nor replaces the read token",
    async (page) => {
        await call("usher");
        await enter(page, READ);
        await sees(page, /^idle$/);
        await confirmed(page, "Stop");
        await enter(page, "a-typo");
        await sees(page.getByRole("dialog"), "The token was not accepted.");
        await page.getByLabel("Token").fill("half a tok");
        for (let i = 0; i < 2; i++) assert.equal((await page.waitForResponse(/admin\/look/)).status(), 200);
        assert.equal(await page.getByLabel("Token").inputValue(), "half a tok");
        await click(page, "Cancel");
        await sees(page, "Stop was cancelled.", /^idle$/);
        await confirmed(page, "Stop");
        await enter(page, "another-typo");
        await sees(page.getByRole("dialog"), "The token was not accepted.");
        await enter(page, WRITE);
        await sees(page, "The process has stopped.");
        await confirmed(page, "Forget");
        await sees(page, /nothing to forget|was deleted/);
    },
    `http://${spare[0]}/#process/office/Clerk/usher`,
);

await test(
    "tokens: a cancelled sign-in can be repeated",
    async (page) => {
        await click(page, "Cancel");
        await picture(page, "sign-in");
        await click(page, "Sign in");
        await enter(page, READ);
        await sees(rowOf(page, "vault"), /^up$/);
        await page.getByRole("button", {name: "Sign in"}).waitFor({state: "hidden"});
    },
    `http://${spare[0]}/`,
);

/* ---- Searches ---- */

await test("search: the exact id comes first, behind a thousand of another module", async (page) => {
    const flags = ["--http", spare[1], ...OFFICE, "--module", "build/browser/teller.so", "--store", `${home}/ids.db`];
    const first = await mesh("run", ...flags);
    for (let i = 7000; i < 8000; i++) await post(`office/Clerk/${i}`, null, spare[1]);
    await post("office/Teller/7", null, spare[1]);
    await stopAlone(first);
    const second = await mesh("run", ...flags);
    await page.goto(`http://${spare[1]}/`);
    const found = await find(page, "7");
    await sees(found, "There may be more");
    assert.match(await found.locator("tbody tr").first().innerText(), /^7\s+Teller/);
    await sees(found, DATED);
    await stopAlone(second);
});

await test("search: an id that is too long stops nothing", async (page) => {
    for (const length of [4097, 100000]) {
        await sees(await find(page, "x".repeat(length)), "An id has at most 4,096 bytes.");
        await sees(card(page, "Stuck"), "No handler is stuck.");
        assert.equal((await page.getByLabel("Id or id prefix").inputValue()).length, length);
    }
});

/* ---- One process ---- */

await test("process: the notice of an action ends with its outcome", async (page) => {
    await post("bank/Teller/savings", null);
    await page.goto(`http://${front}/#process/bank/Teller/savings`);
    for (const [action, done] of [
        ["Put to sleep", "The process is asleep."],
        ["Stop", "The process has stopped."],
        ["Forget", "The process was deleted."],
    ]) {
        await confirmed(page, action);
        await sees(page, done, /^(asleep|not running)$/);
        await post("bank/Teller/savings", null);
        await sees(page, /^idle$/);
        await loses(page, done);
        await sees(page.getByRole("status"), DATED);
    }
    await picture(page, "past-action");
});

await test("process: one that starts between two queries is not asleep, in a made-up answer", async (page) => {
    await post("bank/Teller/riser", null);
    const value = {node: "vault@127.0.0.1", doing: null};
    await page.route("**/admin/look/**", (route) => route.fulfill({json: {value}}));
    await page.goto(`http://${front}/#process/bank/Teller/riser`);
    await sees(page, "asked: 1", /^alive$/);
});

await test("process: an id that never existed is not deleted", async (page) => {
    await page.goto(`http://${front}/#process/bank/Teller/phantom`);
    await confirmed(page, "Forget");
    await sees(page, "There was nothing to forget");
});

await test("process: a large state is marked as truncated, and goes when it is forgotten", async (page) => {
    for (const id of ["awake", "asleep"]) {
        await post(`bank/Teller/${id}`, tuple(":file", 100000));
        if (id === "asleep") await admin(`sleep/bank/Teller/${id}`, "POST");
        await page.goto(`http://${front}/#process/bank/Teller/${id}`);
        await sees(card(page, "State"), /… \(truncated\)$/);
        await admin(`forget/bank/Teller/${id}`, "POST");
        await sees(page, "Nothing is saved.", /^not running$/);
    }
});

await test("process: the page names a database that is down", async (page) => {
    const database = createDatabase();
    await database.start();
    const node = await mesh("run", "--http", spare[2], ...BANK.slice(0, -1), database.url);
    await post("bank/Teller/savings", null, spare[2]);
    await database.stop();
    await page.goto(`http://${spare[2]}/#process/bank/Teller/savings`);
    await sees(card(page, "State"), /The state is unknown: .*store/);
    await sees(page, /^idle$/);
    await picture(page, "database-down");
    await database.start();
    await sees(card(page, "State"), "asked: 1");
    await stopAlone(node);
    await sees(page, /^unknown$/, "out of date");
    await database.stop();
});

/* ---- Letters ---- */

await test("letters: a post names the module that is missing", async (page) => {
    await post("bank/Teller/exports", tuple(":misdirect", `ledger-${"9".repeat(200)}`));
    await click(page, "Letters");
    await sees(card(page, "Waiting posts"), "Teller exports", /^Auditor ledger-9+ in bank$/, /… \(truncated\)$/);
    await picture(page, "missing-module");
    await admin("forget/bank/Teller/exports", "POST");
});

/* ---- What the user has typed ---- */

await test("input: the key survives the choice of a table", async (page) => {
    await post("bank/Teller/books", tuple(":book", 20));
    await page.goto(`http://${front}/#process/bank/Teller/books`);
    await sees(card(page, "Rows"), "Page 1");
    await page.getByLabel("From key").fill("7");
    await page.getByLabel("Table").and(page.locator("select")).selectOption("entries");
    await sees(card(page, "Rows").locator("tbody td").first(), /^7$/);
});

await test("input: the pointer does not replace a shard number that is being typed", async (page) => {
    await click(page, "Ring");
    await sees(page, "4,096 shards");
    await page.getByLabel("Shard number").fill("77");
    await page.locator(".shards").hover();
    assert.equal(await page.getByLabel("Shard number").inputValue(), "77");
});

await test("input: the log keeps its filter for a node that is absent", async (page) => {
    await page.goto(`http://${front}/#log/debug/absent@127.0.0.1/`);
    await page.getByRole("option", {name: "vault@127.0.0.1"}).waitFor({state: "attached"});
    assert.equal(await page.getByLabel("Node").inputValue(), "absent@127.0.0.1");
});

/* ---- Legibility ---- */

/** Runs in the page. Returns the visible texts whose contrast is under 4.5, and the tables that are cut off. */
function findIllegible() {
    const paint = /** @type {CanvasRenderingContext2D} */ (document.createElement("canvas").getContext("2d"));
    /** The luminance of colours that are painted over each other, as WCAG 2 defines it. @param {string[]} colours */
    const luminance = (colours) => {
        for (paint.fillStyle of colours) paint.fillRect(0, 0, 1, 1);
        const [r, g, b] = [...paint.getImageData(0, 0, 1, 1).data].map((v) =>
            v <= 10 ? v / 255 / 12.92 : ((v / 255 + 0.055) / 1.055) ** 2.4,
        );
        return 0.2126 * r + 0.7152 * g + 0.0722 * b + 0.05;
    };
    const faults = [];
    for (const node of document.querySelectorAll("body *")) {
        const hasText = [...node.childNodes].some((child) => child instanceof Text && child.data.trim());
        if (!node.checkVisibility()) continue;
        if (node.matches(".scroll:has(table)") && node.scrollWidth > node.clientWidth)
            faults.push(`${node.closest("section")?.ariaLabel} is cut off`);
        if (!hasText) continue;
        const behind = [];
        for (let at = /** @type {Element | null} */ (node); at; at = at.parentElement)
            behind.unshift(getComputedStyle(at).backgroundColor);
        const {color, opacity} = getComputedStyle(node);
        const ink = `color-mix(in srgb, ${color} ${100 * Number(opacity)}%, transparent)`;
        const [back, text] = [luminance(behind), luminance([...behind, ink])];
        const contrast = Math.max(back / text, text / back);
        if (contrast < 4.5) faults.push(`"${node.textContent}" has a contrast of ${contrast.toFixed(2)}`);
    }
    return faults;
}

await test("legibility: on a phone, no table is cut off, and no text is faint", async (page) => {
    await join("office-frankfurt-1", ...OFFICE);
    await call("intern", tuple(":fail", ":out_of_paper"));
    await post("bank/Teller/books", tuple(":book", 20));
    await page.setViewportSize({width: 390, height: 800});
    const screens = {
        overview: "Failed",
        ring: "4,096 shards",
        "processes/book": "Teller",
        "process/bank/Teller/books": "Page 1",
        waiting: "No process has been waiting",
        log: "process crashed",
        letters: "No reminder is overdue.",
        modules: ":out_of_paper",
        clients: "Busiest subjects",
    };
    const faults = [];
    for (const [screen, words] of Object.entries(screens)) {
        await page.goto(`http://${front}/#${screen}`);
        await sees(page, words);
        if (screen === "ring") {
            await page.getByLabel("Capability").selectOption("office");
            await page.getByLabel("If this node left").selectOption("a@127.0.0.1");
            await sees(page, "would move");
            await sees(card(page, "Nodes"), "office-frankfurt-1");
            await picture(page, "ring");
            await page.setViewportSize({width: 390, height: 800});
        }
        await page.locator("#trouble").evaluate((banner) => banner.append("A banner."));
        for (const colorScheme of /** @type {const} */ (["light", "dark"])) {
            await page.emulateMedia({colorScheme});
            faults.push(...(await page.evaluate(findIllegible)).map((fault) => `${screen}, ${colorScheme}: ${fault}`));
        }
    }
    assert.deepEqual(faults, []);
});

await browser.close();
process.exit();
