/* Fixture of the browser tests: real local nodes, load and faults from clerk.c, and a browser. Runs from the root of
 * the repository (scripts/test/browser.sh). Every process that it starts exits with this program. */
import {strict as assert} from "node:assert";
import {execFile, execFileSync, spawn} from "node:child_process";
import {mkdtempSync, openSync, readFileSync, rmSync, writeFileSync} from "node:fs";
import {get} from "node:http";
import {createRequire} from "node:module";
import {tmpdir} from "node:os";
import {setTimeout as sleep} from "node:timers/promises";

/** @import {Page, BrowserContextOptions} from "playwright-core" */

/** @type {typeof import("playwright-core")} */
const {chromium} = createRequire(`${process.cwd()}/build/browser/`)("playwright-core");
const PATIENCE_MS = 60000;
export const home = mkdtempSync(`${tmpdir()}/mesh-`);
const [epmdPort, ...ports] = execFileSync("tests/support/free_ports.pl", ["6", `${process.pid}`])
    .toString()
    .trim()
    .split(" ");
/** @type {NodeJS.ProcessEnv} */
export const env = {
    ...process.env,
    HOME: home,
    ERL_EPMD_PORT: epmdPort,
    ERL_EPMD_ADDRESS: "127.0.0.1",
    LD_PRELOAD: `${process.cwd()}/build/browser/slow_disk.so ${process.cwd()}/build/browser/small_machine.so`,
    STALL_FILE: `${home}/stall`,
};

/** Where the first node serves HTTP, and further addresses, of which the last two are for public ports. */
export const [front, ...spare] = ports.map((port) => `127.0.0.1:${port}`);
export const publicAt = spare.slice(-2);
export const MARKUP = '<img src=x onerror="alert(1)">';
export const OFFICE = ["--module", "build/browser/clerk.so", "--capability", "office"];
export const BANK = ["--module", "build/browser/teller.so", "--capability", "bank", "--store", `${home}/bank.db`];

/** @type {import("node:child_process").ChildProcess[]} */
const children = [];
process.on("SIGTERM", () => process.exit(1));
process.on("exit", () => {
    for (const child of children) child.kill("SIGKILL");
    rmSync(home, {recursive: true, maxRetries: 5});
});

/** Runs `mesh` until it prints something. @param {string[]} args @returns {Promise<{pid: number, line: string}>} */
export function mesh(...args) {
    const log = `${home}/${children.length}.log`;
    const child = spawn(String(process.env.MESH), args, {env, stdio: ["ignore", "pipe", openSync(log, "w")]});
    children.push(child);
    return new Promise((resolve, reject) => {
        child.stdout?.once("data", (line) => resolve({pid: Number(child.pid), line: String(line).trim()}));
        child.on("close", () => reject(new Error(`mesh ${args.join(" ")} has ended:\n${readFileSync(log)}`)));
    });
}

/** Runs a command on the cluster of the node a to its end.
 * @param {string[]} args @returns {Promise<{code: unknown, text: string}>} */
export function command(...args) {
    const all = [...args, "--cookie", "mesh", ...(args[1]?.includes("@") ? [] : ["--node", "a@127.0.0.1"])];
    return new Promise((resolve) =>
        execFile(String(process.env.MESH), all, {env}, (error, text) => resolve({code: error?.code ?? 0, text})),
    );
}

/** Looks again and again, for a time. @param {string} what @param {() => Promise<boolean>} holds */
export async function until(what, holds) {
    const late = performance.now() + 5 * PATIENCE_MS;
    while (!(await holds())) {
        if (performance.now() > late) throw new Error(`waited in vain until ${what}`);
        await sleep(50);
    }
}

/** The first has HTTP at `front`. @param {Record<string, string[]>} nodes the flags of each, by name */
export async function startCluster(nodes) {
    const names = Object.keys(nodes).map((name) => `${name}@127.0.0.1`);
    const common = ["--cookie", "mesh", "--connect", names[0], "--wait-for", `${names.length - 1}`];
    const started = await Promise.all(
        Object.values(nodes).map((flags, i) =>
            mesh("run", "--name", names[i], ...common, ...flags, ...(i === 0 ? ["--http", front] : [])),
        ),
    );
    const offices = Object.values(nodes).filter((flags) => flags.includes("office")).length;
    await until("the shards have settled", () => isSettled(offices));
    return started;
}

/** Starts a further node, which has the capability of its name unless the flags have the office.
 * @param {string} name @param {string[]} flags */
export function join(name, ...flags) {
    const own = flags.includes("office") ? [] : ["--capability", name];
    const module = flags.includes("--module") ? [] : ["--module", "build/browser/clerk.so"];
    const cluster = ["--cookie", "mesh", "--connect", "a@127.0.0.1", "--wait-for", "1"];
    return mesh("run", "--name", `${name}@127.0.0.1`, ...cluster, ...own, ...module, ...flags);
}

/** @param {string} name @param {{pid: number}} node @param {NodeJS.Signals} signal */
export async function end(name, node, signal = "SIGTERM") {
    process.kill(node.pid, signal);
    await until(`${name} has left`, async () => !(await command("nodes")).text.includes(`${name}@`));
}

/** @param {string} question */
export async function admin(question, method = "GET") {
    return (
        await fetch(`http://${front}/admin/${question}`, {method, headers: {"Content-Type": "application/json"}})
    ).json();
}

/** Whether so many nodes share the office, and each holds its share: moves begin a while after a node has joined.
 * @param {number} count */
async function isSettled(count) {
    /** @type {NodeQueries["ring"]["nodes"]} */
    const shares = (await admin("ring/office")).value?.nodes ?? [];
    /** @type {Answer<Stats>[]} */
    const stats = (await admin("stats")).nodes ?? [];
    const held = new Map(stats.map(({node, value}) => [node, value?.cluster.held]));
    return shares.length === count && shares.every(({name, owned}) => held.get(String(name)) === owned);
}

/** @param {string} token */
export function tokenFile(token) {
    writeFileSync(`${home}/${token}`, token, {mode: 0o400});
    return `${home}/${token}`;
}

/** Holds up the syncs of all nodes, or lets them continue: see slow_disk.c. @param {boolean} stalled */
export function stallStores(stalled) {
    if (stalled) writeFileSync(`${home}/stall`, "");
    else rmSync(`${home}/stall`);
}

/* ---- live clients ---- */

/** Signs a token, and creates the key file if necessary. @param {string} subject */
export function tokenFor(subject, keyFile = "jwt.key") {
    const args = ["token", subject, "--jwt-key-file", `${home}/${keyFile}`, "--create-key"];
    return String(execFileSync(String(process.env.MESH), args, {env, stdio: "pipe"})).trim();
}

/** The flags of a node whose clerks are public. @param {number} index in publicAt */
export function publicFlags(index, keyFile = "jwt.key") {
    const keys = ["--jwt-key-file", `${home}/${keyFile}`];
    return ["--public", publicAt[index], "--public-module", "office:Clerk=any-token", ...keys];
}

/** Opens a WebSocket that ignores its input. @param {string} address @param {string} token
 * @returns {Promise<{push: (topic: string, event: string) => void, close: () => void}>} */
export function connect(address, token) {
    const headers = {
        Connection: "Upgrade",
        Upgrade: "websocket",
        "Sec-WebSocket-Version": "13",
        "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ==",
    };
    return new Promise((resolve, reject) =>
        get(`http://${address}/socket/websocket?vsn=2.0.0&token=${token}`, {headers, agent: false})
            .on("error", reject)
            .on("response", (response) => reject(new Error(`status ${response.resume().statusCode}`)))
            .on("upgrade", (_, socket) => {
                socket.on("error", () => {}).resume();
                /** @param {string} topic @param {string} event */
                const push = (topic, event) => {
                    const text = Buffer.from(JSON.stringify(["1", "1", topic, event, {}]));
                    socket.write(Buffer.concat([Buffer.from([0x81, 0x80 + text.length, 0, 0, 0, 0]), text]));
                };
                resolve({push, close: () => socket.destroy()});
            }),
    );
}

/* ---- work ---- */

export const tuple = (/** @type {unknown[]} */ ...items) => ({$tuple: items});

/** @param {string} path CAPABILITY/MODULE/ID, encoded @param {unknown} message */
export async function post(path, message, address = front) {
    const headers = {"Content-Type": "application/json", "Mesh-Timeout-Ms": "600000"};
    return (
        await fetch(`http://${address}/call/${path}`, {method: "POST", headers, body: JSON.stringify(message)})
    ).json();
}

/** @param {string} id @param {unknown} message */
export function call(id, message = null) {
    return post(`office/Clerk/${encodeURIComponent(id)}`, message);
}

/** A call that may never be answered. @param {string} id @param {unknown} message */
export function begin(id, message) {
    call(id, message).catch(() => {});
}

/** Calls for ten minutes at most, in waves. */
export async function keepBusy() {
    for (let turn = 0; turn < 6000; turn++) {
        const calls = Math.round(30 + 12 * Math.sin(turn / 200));
        for (let i = 0; i < 4; i++) begin(`courier-${i}`, tuple(":round", turn * 10, turn * 10 + calls));
        begin("accountant", tuple(":think", 3e6));
        await sleep(100);
    }
}

/** Some ask a manager, who asks one who rests; one hangs; two call each other. @param {string[]} askers */
export async function makeTrouble(...askers) {
    begin("manager", tuple(":ask", "archive", ":rest"));
    begin("printer", ":hang");
    await until("the manager waits", async () => JSON.stringify(await admin("waits")).includes('"on_id":"archive"'));
    for (const id of askers) begin(id, tuple(":ask", "manager", null));
    for (let i = 0; i < 3; i++) await call("intern", tuple(":fail", ":out_of_paper"));
    await call("librarian", tuple(":file", 300 * 1024));
    await post("bank/Teller/savings", ":remind");
    const meet = () =>
        Promise.all([call("buyer", tuple(":later", "seller")), call("seller", tuple(":later", "buyer"))]);
    for (let tries = 0; tries < 20 && !(await meet()).includes(":MESH_ECYCLE"); tries++);
}

/* ---- the browser ---- */

export const browser = await chromium.launch({executablePath: process.env.CHROMIUM});

/** What went wrong in any page: exceptions, violations of its policy, requests to other hosts. @type {string[]} */
const faults = [];

/** @param {string} address @param {BrowserContextOptions} options */
export async function open(address, options = {}) {
    const page = await browser.newPage(options);
    page.setDefaultTimeout(PATIENCE_MS);
    page.on("pageerror", (error) => faults.push(error.stack || error.message));
    page.on(
        "console",
        (line) => line.type() === "error" && !line.text().startsWith("Failed to load") && faults.push(line.text()),
    );
    page.on("request", (request) => new URL(request.url()).hostname !== "127.0.0.1" && faults.push(request.url()));
    await page.goto(address);
    return page;
}

/** Runs a test on a new page, if the first argument of the program selects it.
 * @param {string} name @param {(page: Page) => Promise<void>} steps */
export async function test(name, steps, address = `http://${front}/`) {
    if (!name.includes(process.argv[2] ?? "")) return;
    const page = await open(address);
    try {
        await steps(page);
        assert.deepEqual(faults.splice(0), []);
        console.log(`ok      ${name}`);
    } catch (error) {
        console.log(
            `FAILED  ${name}\n`,
            error,
            ...faults.splice(0),
            `\nThe page says:\n${await page.innerText("body")}`,
        );
        process.exitCode = 1;
    }
    await page.close();
}

/** Waits for texts. @param {Page | import("playwright-core").Locator} where @param {(string | RegExp)[]} texts */
export async function sees(where, ...texts) {
    for (const text of texts) await where.getByText(text).filter({visible: true}).first().waitFor();
}

/** @param {Page} page @param {string | RegExp} name */
export function card(page, name) {
    return page.getByRole("region", {name, exact: true}).first();
}

/** @param {Page} page @param {string} name of a link or a button */
export function click(page, name) {
    return page
        .getByRole("link", {name, exact: true})
        .or(page.getByRole("button", {name, exact: true}))
        .first()
        .click();
}

/** @param {Page} page @param {string} action */
export function confirmed(page, action) {
    page.once("dialog", (dialog) => dialog.accept());
    return click(page, action);
}

/** @param {Page} page @param {string} token */
export async function enter(page, token) {
    await page.getByLabel("Token").fill(token);
    await click(page, "Continue");
}

/** @param {Page} page @param {string} prefix */
export async function find(page, prefix) {
    await click(page, "Processes");
    await page.getByLabel("Id or id prefix").fill(prefix);
    await click(page, "Find");
    return card(page, "Found");
}
