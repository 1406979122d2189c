/* Takes the README's screenshot of each dashboard screen, once the cluster has run long enough to fill the charts.
 *   pictures.mjs [SECONDS] */
import {setTimeout as sleep} from "node:timers/promises";
import {
    admin,
    BANK,
    begin,
    browser,
    call,
    click,
    connect,
    find,
    front,
    keepBusy,
    makeTrouble,
    OFFICE,
    open,
    publicAt,
    publicFlags,
    sees,
    startCluster,
    tokenFor,
    tuple,
} from "./stage.mjs";

const WIDTH = 1200;
const workMs = 1000 * Number(process.argv[2] ?? 280);

const tokens = ["ada", "grace", "linus"].map((subject) => tokenFor(subject));
const stranger = tokenFor("mallory", "other.key");
await startCluster({a: [...OFFICE, ...publicFlags(0)], b: [...OFFICE, ...publicFlags(1)], c: OFFICE, vault: BANK});
keepBusy();
for (let i = 0; i < 24; i++) {
    const socket = await connect(publicAt[i % 2], tokens[i % 3]);
    socket.push(`office:Clerk:desk-${i}`, "phx_join");
    setInterval(() => socket.push(`office:Clerk:desk-${i}`, "note"), 150 * (1 + (i % 3)) + 10 * i);
}
setInterval(() => connect(publicAt[1], stranger).catch(() => {}), 12000);
await sleep(0.7 * workMs);
await call("manager");
await admin("sleep/office/Clerk/manager", "POST");
await makeTrouble("ada", "grace", "linus");
for (const id of ["order-1041", "order-1042"]) begin(id, tuple(":ask", "ada", null));
begin("invoice-77", tuple(":ask", "printer", null));
await sleep(0.3 * workMs);

const page = await open(`http://${front}/`, {viewport: {width: WIDTH, height: 1500}});

/** @param {string} name @param {string | RegExp} words that are there when the screen is complete */
async function take(name, words, tallest = 1000) {
    await sees(page, words);
    await page.mouse.move(0, 0);
    const height = Math.min(tallest, await page.evaluate(() => document.body.offsetHeight));
    await page.screenshot({path: `docs/pictures/dashboard-${name}.png`, clip: {x: 0, y: 0, width: WIDTH, height}});
}

await sees(page, "long wait", /^\d+\.\d+\.\d+$/, /^[\d,]{3,}$/);
await sleep(3000); // rates need a second poll
await take("overview", /^[\d.]+ [µm]s$/, 1500);
await page.emulateMedia({colorScheme: "dark"});
await page.setViewportSize({width: 390, height: 760});
await take("phone", "Nodes");
await page.emulateMedia({colorScheme: "light"});
await page.setViewportSize({width: WIDTH, height: 1500});
await click(page, "Ring");
await page.getByLabel("Capability").selectOption("office");
await page.getByLabel("If this node left").selectOption("b@127.0.0.1");
await take("ring", "would move");
await sees(await find(page, "order-"), "order-1042");
await click(page, "Measure");
await sees(page, "accountant");
await take("processes", "measured,", 1500);
await page.goto(`http://${front}/#process/office/Clerk/manager`);
await take("process", "grace");
await click(page, "Waiting");
await take("waiting", "holds up");
await click(page, "Modules");
await take("modules", /^< /);
await click(page, "Clients");
await take("clients", "linus");
await click(page, "Log");
await take("log", "process crashed", 620);
await browser.close();
process.exit();
