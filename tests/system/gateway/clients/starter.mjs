/* Tests the page of `mesh new --live` and that of docs/tutorial.md in Chromium, at the size of a phone.
 *   starter.mjs [WORDS]    only the tests whose names contain WORDS; SCREENSHOTS=FOLDER keeps pictures */
import {strict as assert} from "node:assert";
import {execFileSync} from "node:child_process";
import {once} from "node:events";
import {appendFileSync, readFileSync, writeFileSync} from "node:fs";
import {env, finish, home, httpPort, launchChromium, PATIENCE_MS, startNode, test, until} from "./live_stage.mjs";
import {findFaintTexts, interceptSockets, sees} from "./pages.mjs";

const site = `http://127.0.0.1:${httpPort}`;
const tutorial = readFileSync("docs/tutorial.md", "utf8");
const block = (language) => tutorial.split(`\n\`\`\`${language}\n`)[1].split("\n```")[0];

function compile(name, input) {
    const flags = ["-std=c11", "-shared", "-fPIC", "-I", "include", "-x", "c", "-", "-o", `${home}/${name}.so`];
    execFileSync(process.env.CC ?? "cc", flags, {input});
    return ["--module", `${home}/${name}.so`, "--capability", name];
}

/* The counter of the template, which also ejects a client that adds 99. The tutorial's page lies beside its page. */
execFileSync(process.env.MESH, ["new", "likes", "--live"], {cwd: home, env});
const folder = `${home}/likes/page`;
const ejection = "if (amount == 99) return mesh_client_eject(self, who.id); c->total += amount;";
const counter = readFileSync(`${home}/likes/likes.c`, "utf8").replace("c->total += amount;", ejection);
writeFileSync(`${folder}/fund.html`, block("html"));
const exposure = 'import {join} from "./live.js"; window.join = join;';
appendFileSync(`${folder}/index.html`, `<script type="module">${exposure}</script>`);

const flags = [...compile("likes", counter), ...compile("fund", block("c")), "--store", `${home}/starter.db`];
const startDev = () => startNode("dev", ...flags, "--http", `127.0.0.1:${httpPort}`, "--http-page", folder);
let node = await startDev();
const browser = await launchChromium();
const exceptions = [];

async function open(path, colorScheme = "light") {
    const page = await browser.newPage({viewport: {width: 390, height: 664}, colorScheme, isMobile: true});
    page.setDefaultTimeout(PATIENCE_MS / 2);
    page.on("pageerror", (error) => exceptions.push(error.stack));
    const link = await interceptSockets(page);
    await page.goto(site + path);
    return {page, link};
}

async function picture(page, name) {
    if (process.env.SCREENSHOTS) await page.screenshot({path: `${process.env.SCREENSHOTS}/starter-${name}.png`});
}

const footerOf = (page) => page.locator("footer").innerText();

/** Joins a further counter from the page, and adds to it. */
function addTo(page, id, value) {
    return page.evaluate(
        ([id, value]) => void window.join("likes:Likes", () => {}, id).push("add", {value}),
        [id, value],
    );
}

await test("starter: the query survives the redirect to /app/", async () => {
    const {page} = await open("/app?user=ada%20l&id=school");
    assert.equal(page.url(), `${site}/app/?user=ada%20l&id=school`);
    await sees(page, "Connected to school as ada l");
    await page.close();
});

await test("starter: an ejected client is told so, whatever its other joins do", async () => {
    const {page} = await open("/app/?user=ada&id=stays");
    await sees(page, "Connected to stays as ada");
    await addTo(page, "strict", 99);
    await sees(page, "The process strict has ejected this page. Reload it to join again.");
    await page.getByRole("button").click();
    await sees(page, "Last added by ada");
    assert.match(await footerOf(page), /^Connected to stays as ada\s+The process strict has ejected[^\n]*$/);
    await picture(page, "ejected");
    await page.close();
});

await test("starter: a refused socket is shown with its reason", async () => {
    const {page} = await open(`/app/?user=${"a".repeat(129)}`);
    await sees(page, "The node refuses this page: expected a subject of at most 128 bytes. Trying again…");
    await picture(page, "refused");
    await page.close();
});

await test("starter: the page says that a killed node is away, until it is back", async () => {
    const {page} = await open("/app/?user=ada&id=killed");
    await sees(page, "Connected to killed as ada");
    node.kill("SIGKILL");
    await once(node, "exit");
    try {
        await sees(page, "There is no connection to the node. Trying again…");
        assert.doesNotMatch(await footerOf(page), /Connected/);
    } finally {
        node = await startDev();
    }
    await sees(page, "Connected to killed as ada");
    assert.equal(await footerOf(page), "Connected to killed as ada");
    await page.close();
});

await test("starter: a click without a reply is still reported after the reconnect", async () => {
    const {page, link} = await open("/app/?user=ada&id=lost");
    await sees(page, "Connected to lost as ada");
    link.deafen();
    await page.getByRole("button").click();
    await link.cut();
    await sees(page, /Trying again…|Reconnecting…/);
    link.restore();
    await sees(page, "Connected to lost as ada");
    assert.match(await footerOf(page), /The last action is not confirmed\. It may or may not have counted\./);
    await page.close();
});

await test("tutorial: the page fits a phone, has a label, and pledges on Enter", async () => {
    const {page} = await open("/app/fund.html?user=ada&id=enter");
    await sees(page, "Open");
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 390);
    await page.getByLabel("Amount").fill("7");
    await page.keyboard.press("Enter");
    await sees(page, "ada: 7");
    await page.close();
});

await test("tutorial: a deadline has its date", async () => {
    const {page} = await open("/app/fund.html?user=ada&id=deadline");
    await sees(page, "Open");
    const call = ["call", "fund", "Fund", "deadline", "{:close_in, 864000}", "--node", "dev@127.0.0.1"];
    execFileSync(process.env.MESH, [...call, "--cookie", "mesh"], {env});
    await sees(page, /^Closes at .*\d{4}/);
    await page.close();
});

await test("tutorial: a pledge of 10.50 is refused in a sentence, which later goes away", async () => {
    const {page} = await open("/app/fund.html?user=ada&id=cents");
    await sees(page, "Open");
    await page.locator("#amount").fill("10.50");
    await page.getByRole("button").click();
    await sees(page, /^The value does not fit: .*integer.*\.$/);
    await picture(page, "cents");
    assert.equal(await page.locator("#amount").inputValue(), "10.50");
    await until("the notice is gone", async () => (await footerOf(page)) === "Connected to cents as ada");
    await page.close();
});

await test("tutorial: every text has enough contrast", async () => {
    for (const scheme of ["light", "dark"]) {
        const {page} = await open("/app/fund.html?user=ada&id=contrast", scheme);
        await sees(page, "Connected to contrast as ada");
        const faint = await page.evaluate(findFaintTexts);
        await page.locator("#amount").fill("500");
        await page.getByRole("button").click();
        await sees(page, "Pledge 1 to 100.");
        assert.deepEqual([...faint, ...(await page.evaluate(findFaintTexts))], []);
        await picture(page, scheme);
        await page.close();
    }
});

await test("starter: no exception", async () => assert.deepEqual(exceptions, []));
await browser.close();
finish();
