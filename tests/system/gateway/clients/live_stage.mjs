/* Fixture of the tests with live clients: nodes with probe.c, tokens, and nginx with the shipped configuration. Runs
 * from the root of the repository (scripts/test/clients.sh). Every process that it starts exits with this program.
 * With SLOW_LINK=1, the addresses for clients lead through slow_link.py. */
import {execFileSync, spawn} from "node:child_process";
import {once} from "node:events";
import {cpSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync} from "node:fs";
import {createRequire} from "node:module";
import {tmpdir} from "node:os";
import {setTimeout as sleep} from "node:timers/promises";

const isSlow = Boolean(process.env.SLOW_LINK);
export const PATIENCE_MS = isSlow ? 180000 : 60000;
export const fromNpm = createRequire(`${process.cwd()}/build/clients/`);
export const home = mkdtempSync(`${tmpdir()}/mesh-`);
const ports = execFileSync("tests/support/free_ports.pl", ["9", process.pid]).toString().trim().split(" ");
export const [epmdPort, publicPort, proxyPort, httpPort, httpProxyPort, pagePort] = ports;
export const env = {...process.env, HOME: home, ERL_EPMD_PORT: epmdPort, ERL_EPMD_ADDRESS: "127.0.0.1"};
const keyFile = `${home}/jwt.key`;

/* ---- Processes ---- */

const children = [];
process.on("SIGTERM", () => process.exit(1));
process.on("exit", (code) => {
    for (const {child, signal} of children) child.kill(signal);
    if (code && env.MESH_TEST_EVIDENCE) cpSync(home, `${env.MESH_TEST_EVIDENCE}/nodes`, {recursive: true});
    rmSync(home, {recursive: true, maxRetries: 5});
});

/** Starts a program, which gets `signal` when this one exits. */
export function start(program, args, signal = "SIGTERM") {
    const log = `${home}/${children.length}.log`;
    const child = spawn(program, args, {env, stdio: ["ignore", "pipe", openSync(log, "w")]});
    children.push({child, signal, log});
    return child;
}

/** Waits for a promise, with a deadline. */
export function within(what, promise) {
    const late = sleep(PATIENCE_MS, null, {ref: false}).then(() => Promise.reject(new Error(`timed out: ${what}`)));
    return Promise.race([promise, late]);
}

/** Polls until `holds` returns true. An exception counts as false. */
export async function until(what, holds) {
    const late = performance.now() + PATIENCE_MS;
    while (!(await holds().catch(() => false))) {
        if (performance.now() > late) throw new Error(`timed out: ${what}`);
        await sleep(50);
    }
}

export async function startNode(name, ...flags) {
    const args = ["run", "--name", `${name}@127.0.0.1`, "--cookie", "mesh", ...flags];
    const child = start(process.env.MESH, args, "SIGKILL");
    await within(`the start of ${name}`, once(child.stdout, "data"));
    return child;
}

/** Starts a node that serves the module Probe under a capability. */
export function startRooms(name, capability, ...flags) {
    return startNode(name, "--module", "build/clients/probe.so", "--capability", capability, ...flags);
}

/** Starts the node that has the public and the private port, and no rooms. */
export function startGateway() {
    const flags = ["--connect", "rooms@127.0.0.1", "--wait-for", "1", "--jwt-key-file", keyFile];
    flags.push("--public", `127.0.0.1:${publicPort}`, "--public-origin", `http://127.0.0.1:${pagePort}`);
    flags.push("--public-module", "live:Probe", "--public-module", "fragile:Probe", "--socket-rate", "10000");
    flags.push("--http", `127.0.0.1:${httpPort}`, "--http-host", "api.example.com");
    return startNode("gateway", ...flags, "--public-module", "chat:Room");
}

/** Returns a file of deploy/nginx/ with other ports, and without TLS. */
function shippedSite(file, nodePort, listenPort) {
    return readFileSync(`deploy/nginx/${file}`, "utf8")
        .replace(/server 127\.0\.0\.1:\d+/g, `server 127.0.0.1:${nodePort}`)
        .replaceAll("ssl_certificate", "# ssl_certificate")
        .replace("listen 443 ssl;", `listen 127.0.0.1:${listenPort};`);
}

async function startProxy() {
    const site = shippedSite("public.conf", publicPort, proxyPort) + shippedSite("mesh.conf", httpPort, httpProxyPort);
    const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((what) => `${what}_temp_path ${what};`);
    const main = "pid nginx.pid; daemon off; master_process off; error_log stderr; events {}";
    writeFileSync(`${home}/nginx.conf`, `${main} http { access_log off; ${paths.join(" ")}\n${site}}`);
    start("nginx", ["-p", home, "-c", `${home}/nginx.conf`]);
    await until("the start of nginx", async () => (await fetch(`http://127.0.0.1:${proxyPort}/`)).status === 404);
}

/** Starts the rooms, the gateway and nginx, and returns the gateway's process. */
export async function startAll() {
    token("nobody", "--create-key");
    await startRooms("rooms", "live");
    const [gateway] = await Promise.all([startGateway(), startProxy()]);
    return gateway;
}

const serverPorts = [publicPort, proxyPort, httpProxyPort];
const clientPorts = isSlow ? ports.slice(-serverPorts.length) : serverPorts;
if (isSlow) {
    const pairs = serverPorts.map((port, i) => `${clientPorts[i]}:${port}`);
    await within("the slow link", once(start("tests/system/gateway/clients/slow_link.py", pairs).stdout, "data"));
}
export const ROUTES = {directly: `127.0.0.1:${clientPorts[0]}`, "through nginx": `127.0.0.1:${clientPorts[1]}`};
export const PRIVATE_ROUTE = `127.0.0.1:${clientPorts[2]}`;

/** Returns a token that opens all topics, unless a flag of `mesh token` lists one. */
export function token(subject, ...flags) {
    const topics = flags.includes("--topic") ? [] : ["--topic", "live:*", "--topic", "fragile:*"];
    const args = ["token", subject, "--jwt-key-file", keyFile, ...topics, ...flags];
    return execFileSync(process.env.MESH, args, {env}).toString().trim();
}

/* ---- Tests ---- */

export function launchChromium() {
    return fromNpm("playwright-core").chromium.launch({executablePath: process.env.CHROMIUM});
}

const [part, parts] = (process.env.PART ?? "1/1").split("/").map(Number);
let selected = 0;

/** Runs a test, if the first argument of the program selects it. PART=2/3 runs the second of every three. */
export async function test(name, steps) {
    if (!name.includes(process.argv[2] ?? "") || selected++ % parts !== part - 1) return;
    const title = isSlow ? `${name} (slow link)` : name;
    try {
        await within(name, steps());
        console.log(`ok      ${title}`);
    } catch (error) {
        console.log(`FAILED  ${title}\n`, error);
        process.exitCode = 1;
    }
}

/** Exits, and shows the logs if a test has failed. */
export function finish() {
    if (process.exitCode)
        for (const {child, log} of children) console.log(`--- ${child.spawnargs.join(" ")}\n${readFileSync(log)}`);
    process.exit();
}
