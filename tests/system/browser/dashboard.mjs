/* Browser test: clicks through every screen of the dashboard while the cluster is under load, and checks its text.
 *   dashboard.mjs [WORDS]    only the tests whose names contain WORDS; some depend on earlier tests */
import {strict as assert} from "node:assert";
import {
    admin,
    BANK,
    browser,
    call,
    card,
    click,
    confirmed,
    enter,
    find,
    front,
    keepBusy,
    MARKUP,
    makeTrouble,
    mesh,
    OFFICE,
    post,
    sees,
    spare,
    startCluster,
    test,
    tokenFile,
    tuple,
} from "./stage.mjs";

const [READ, WRITE] = ["a-token-that-reads", "a-token-that-changes"];
const guarded = ["--http", spare[0], "--http-token-file", tokenFile(WRITE), "--http-read-token-file", tokenFile(READ)];
const nodes = await startCluster({a: OFFICE, b: OFFICE, c: [...OFFICE, ...guarded], vault: BANK});
keepBusy();
await makeTrouble("Ada", MARKUP);

await test("processes that stand out", async (page) => {
    await click(page, "Processes");
    await sees(card(page, "Busiest"), "accountant");
    await sees(card(page, "Stuck"), "printer");
    await sees(card(page, "Crashing"), "intern", /^3$/);
    await click(page, "Measure");
    await sees(card(page, "Largest").locator("tbody tr").first(), "librarian", "300 KiB");
    await click(page, "intern");
    await sees(card(page, "In the log"), ":out_of_paper");
});

await test("overview, with lines from before it was opened", async (page) => {
    await sees(card(page, "Nodes"), "a@127.0.0.1", "c@127.0.0.1", /^[\d.]+ (µs|ms)$/, /MiB$/, "all saved");
    await sees(card(page, "Nodes").locator("tr", {hasText: "vault@127.0.0.1"}), "bank");
    await sees(page.getByRole("figure").first(), /^peak [1-9]/);
    await click(page, "vault@127.0.0.1");
    await sees(page.locator("dl"), /^1$/);
});

await test("a process: state, reminders, mailbox, waits", async (page) => {
    await sees(await find(page, "sav"), "Teller", "vault@127.0.0.1", "alive");
    await click(page, "savings");
    await sees(card(page, "State"), '%{asked: 1, files: "", note: "<b>text</b>"}');
    await sees(card(page, "Reminders"), "interest", "1 d", ":remind");
    await find(page, "manager");
    await click(page, "manager");
    await sees(card(page, "Waiting on"), "archive");
    await sees(card(page, "Waiting callers"), "Ada", MARKUP);
    await sees(page, /^waiting$/, /^[23] of [\d,]+$/, "too busy to answer");
    await sees(await find(page, "nobody"), "No process has such an id.");
    await sees(await find(page, "clerk-"), "There may be more");
});

await test("sleep, stop and forget", async (page) => {
    await page.goto(`http://${front}/#process/bank/Teller/savings`);
    await click(page, "Forget"); // and the question is dismissed
    await confirmed(page, "Put to sleep");
    await sees(page, "The process is asleep.", /^asleep$/);
    await sees(await find(page, "sav"), /^saved$/);
    await click(page, "savings");
    assert.equal(await post("bank/Teller/savings", null), 2);
    await confirmed(page, "Stop");
    await sees(page, "The process has stopped.", "asked: 2");
    await confirmed(page, "Forget");
    await sees(page, "The process was deleted.", "Nothing is saved.", "No reminders.");
    assert.equal(await post("bank/Teller/savings", null), 1);
});

await test("any id is text, and within reach", async (page) => {
    const ids = [
        ["..", ".."],
        ["::a/b?c#d%", ":a/b?c#d%"],
        ["=1+1", "=1+1"],
        ["z\u202Eé", "z\\u{202E}é"],
        [{$base64: "eP8A"}, "x\\xFF\\x00"],
    ];
    for (const [id, shown] of ids) {
        await call("usher", tuple(":ask", id, null));
        await find(page, String(shown)[0]);
        await click(page, String(shown));
        await sees(page, "asked: 1,");
    }
    await call("vandal", tuple(":fail", MARKUP));
    await click(page, "Log");
    await sees(page, "<img src=x");
    assert.equal(await page.locator("main img").count(), 0);
});

await test("tables and tags: pages of rows, as text", async (page) => {
    await post("bank/Teller/books", tuple(":book", 120));
    await post("bank/Teller/books", tuple(":tag", "branch", MARKUP));
    await admin("sleep/bank/Teller/books", "POST");
    await page.goto(`http://${front}/#process/bank/Teller/books`);
    const rows = card(page, "Rows");
    const firstKey = (/** @type {RegExp} */ key) => sees(rows.locator("tbody td").first(), key);
    await sees(card(page, "Tags"), "branch", "<img src=x");
    await sees(card(page, "Tables"), "<i>notes</i>", "entries", /^120$/);
    await sees(rows, '"<img src=x>"', "<b>text</b>", "(truncated)", "Page 1: 1 of 1 rows");
    assert.equal(await page.locator("main img, main b, main i").count(), 0);
    await page.getByLabel("Table", {exact: false}).and(page.locator("select")).selectOption("entries");
    await sees(rows, "Page 1: 50 of 120 rows", '%{amount: 500, text: "rent"}');
    await click(page, "Next page");
    await firstKey(/^51$/);
    await click(page, "Next page");
    await sees(rows, "Page 3: 20 of 120 rows");
    assert(await page.getByRole("button", {name: "Next page"}).isDisabled());
    await click(page, "Previous page");
    await firstKey(/^51$/);
    await page.getByLabel("Order").selectOption("descending");
    await firstKey(/^120$/);
    await page.getByLabel("From key").fill("7");
    await click(page, "Show");
    await firstKey(/^7$/);
    await page.getByLabel("From key").fill("{7,");
    await click(page, "Show");
    await sees(rows, "expected a key");
    await sees(page, /^asleep$/);
    await page.setViewportSize({width: 340, height: 700});
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 340);
    await confirmed(page, "Forget");
    await rows.waitFor({state: "hidden"});
});

await test("tables and tags: the search by tag", async (page) => {
    for (let i = 0; i < 60; i++)
        await post(`bank/Teller/branch-${i}`, tuple(":tag", "branch", i < 55 ? "north" : MARKUP));
    await page.goto(`http://${front}/#process/bank/Teller/branch-59`);
    await card(page, "Tags").getByRole("link").click();
    const found = card(page, "Tagged");
    await sees(found, "branch-55", "branch-59");
    assert.match(await page.getByLabel("Value").inputValue(), /^"<img src=x/);
    assert.equal(await page.locator("main img").count(), 0);
    await page.getByLabel("Value").fill("north");
    await click(page, "Find by tag");
    await sees(found, "Page 1: 50 processes");
    await click(page, "Next page");
    await sees(found, "Page 2: 5 processes");
    await page.getByLabel("Value").fill("south");
    await click(page, "Find by tag");
    await sees(found, "No process has such a tag.");
    await page.getByLabel("Value").fill("{1,");
    await click(page, "Find by tag");
    await sees(found, "expected a value");
    await page.goBack();
    await sees(card(page, "Tags"), "branch");
});

await test("waiting: the slow one, and a deadlock that was broken", async (page) => {
    await click(page, "Waiting");
    const chain = card(page, "Clerk archive holds up 3 others");
    await sees(chain, "for blocking work", "manager", "Ada");
    await sees(chain.locator(".warn"), "archive");
    await sees(card(page, /^Deadlock, broken at/).locator(".error"), "buyer", "seller");
    await chain.getByRole("link", {name: "Ada"}).click();
    await sees(card(page, "Waiting on"), "manager");
});

await test("waiting: a deadlock that lasts, in a made-up answer, since nodes break real ones", async (page) => {
    const waits = ["wx", "xy", "yz", "zx"].map(([id, on_id]) => ({
        module: "M",
        id,
        on: ":call",
        on_module: "M",
        on_id,
        since_ms: 200,
    }));
    await page.route("**/admin/waits", (route) =>
        route.fulfill({json: {nodes: [{node: "n", value: {count: 4, waits}}]}}),
    );
    await click(page, "Waiting");
    await sees(card(page, "Deadlock of 3 processes"), /^w$/);
    assert.deepEqual(await card(page, "Deadlock of 3 processes").locator(".error title").allTextContents(), [
        "M x",
        "M z",
        "M y",
    ]);
});

await test("the log, by level and node, and explained", async (page) => {
    await click(page, "Log");
    await page.getByLabel("Node").selectOption("vault@127.0.0.1");
    await sees(page, "how=forget");
    assert.equal(await page.getByText("process crashed").count(), 0);
    await page.getByLabel("Node").selectOption("all");
    await page.getByLabel("Down to level").selectOption("warn");
    assert.equal(await page.getByText("how=forget").count(), 0);
    await click(page, "process crashed");
    await sees(card(page, "process crashed"), "MESH_ECRASHED");
    await click(page, "Back");
    assert.equal(await page.getByLabel("Down to level").inputValue(), "warn");
});

await test("letters: a waiting post and a dead letter", async (page) => {
    await page.keyboard.press("6");
    await sees(page, "No post is waiting.", "No reminder is overdue.", "No id is in quarantine.");
    await post("bank/Teller/exports", tuple(":post", MARKUP));
    await post("bank/Teller/ledger", ":doom");
    await sees(card(page, "Waiting posts"), "exports", MARKUP, /^MESH_ENO/, /^[\d.]+ m?s$/);
    await sees(card(page, "Dead letters"), "ledger", /^:doom$/, '{:reminder, "audit"');
    await click(page, "ledger");
    await sees(page, "Teller in bank");
});

await test("letters: once for nodes that share a store, in a made-up answer", async (page) => {
    /** @type {Answer<ClusterQueries["letter_counts"]>[]} */
    const answers = (await admin("letter_counts")).nodes;
    const value = answers.find((answer) => answer.value?.census)?.value;
    const id = {capability: "bank", module: "Teller", id: "forger", signal: "SIGSEGV", signals: 1, remaining_ms: 30000};
    const counts = [value, value, {...value, store: "another"}].map((v, i) => ({node: `n${i}`, value: v}));
    await page.route("**/admin/letter_counts", (route) => route.fulfill({json: {nodes: counts}}));
    await page.route("**/admin/quarantined", (route) =>
        route.fulfill({json: {nodes: counts.map(({node}) => ({node, value: [id]}))}}),
    );
    await click(page, "Letters");
    await sees(card(page, "Quarantined ids"), "forger", "SIGSEGV", "30 s");
    assert.equal(await card(page, "Quarantined ids").locator("tbody tr").count(), 1);
    assert.equal(await card(page, "Dead letters").locator("tbody tr").count(), 2);
    await sees(page.locator("dl div").filter({hasText: "dead letters"}), /^2$/);
});

await test("overview: a stalled store, in a made-up answer", async (page) => {
    /** @type {Answer<Stats>[]} */
    const nodes = (await admin("stats")).nodes;
    const store = nodes.find((answer) => answer.value?.health?.store)?.value?.health?.store;
    assert.ok(store);
    assert.equal(typeof store.oldest_unsaved_ms, "number");
    await page.route("**/admin/stats", (route) =>
        route.fulfill({json: {nodes: nodes.map((answer) => ({...answer, at_ms: Date.now()}))}}),
    );
    const stall = {waiting: 3, failing_since_ms: Date.now() - 42000, why: "a commit has not returned"};
    Object.assign(store, stall, {oldest_unsaved_ms: 42000, oldest_load_ms: 0});
    await sees(card(page, "Nodes"), "unsaved for 42 s");
    Object.assign(store, {why: "a load has not returned", oldest_unsaved_ms: 0, oldest_load_ms: 7000});
    await sees(card(page, "Nodes"), "loading for 7 s");
    Object.assign(store, {failing_since_ms: 0, why: "", oldest_unsaved_ms: 1500, oldest_load_ms: 0});
    await sees(card(page, "Nodes"), "3 to save, oldest 1.5 s");
    assert.equal(await page.getByText("has not returned").filter({visible: true}).count(), 0);
});

await test("by keyboard", async (page) => {
    await page.keyboard.press("2");
    await sees(page, "4,096 shards");
    await page.keyboard.type("/usher\n");
    await sees(card(page, "Found"), "usher");
    for (const key of ["Tab", "Tab", "Enter"]) await page.keyboard.press(key);
    await sees(page, "Clerk in office");
    await page.keyboard.press("p");
    await sees(page, "Resume");
});

await test("on a phone, in the dark", async (page) => {
    const background = () => page.evaluate(() => getComputedStyle(document.body).backgroundColor);
    const light = await background();
    await page.setViewportSize({width: 340, height: 700});
    await page.emulateMedia({colorScheme: "dark"});
    assert.notEqual(await background(), light);
    const screens = {
        Overview: "vault@",
        Ring: "4,096 shards",
        Waiting: "holds up",
        Log: "crashed",
        Letters: "ledger",
        Modules: ":out_of_paper",
        Clients: "Busiest subjects",
        Processes: "printer",
        printer: "too busy",
    };
    for (const [link, words] of Object.entries(screens)) {
        await click(page, link);
        await sees(page, words);
        assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 340, link);
    }
});

await test(
    "one token reads, the other changes",
    async (page) => {
        await enter(page, "wrong");
        await sees(page, "The token was not accepted.");
        await enter(page, READ);
        await sees(page, "asked: 5,");
        await confirmed(page, "Stop");
        await sees(page, "Changing a process requires the token");
        assert.equal(await call("usher"), 6);
        await enter(page, WRITE);
        await sees(page, "The process has stopped.");
    },
    `http://${spare[0]}/#process/office/Clerk/usher`,
);

await test(
    "a page of another origin changes nothing",
    async (page) => {
        const forget = `http://${front}/admin/forget/office/Clerk/librarian`;
        const answer = page.waitForResponse(forget);
        await page.evaluate(
            (action) =>
                document.body
                    .appendChild(Object.assign(document.createElement("form"), {action, method: "post"}))
                    .submit(),
            forget,
        );
        assert.equal((await answer).status(), 403);
        assert.equal(await call("librarian"), 2);
    },
    `http://${spare[0]}/live`,
);

await test(
    "mesh dashboard",
    async (page) => {
        const {line} = await mesh("dashboard", "--cookie", "mesh", "--node", "b@127.0.0.1");
        await page.goto(line.replace(/.* /, ""));
        await sees(card(page, "Nodes"), "a@127.0.0.1", "vault@127.0.0.1");
        assert(!page.url().includes("token"));
        await sees(await find(page, "libr"), "librarian");
    },
    "about:blank",
);

await test(
    "a node without a cluster, until it ends",
    async (page) => {
        const {pid} = await mesh("run", "--http", spare[1], ...OFFICE);
        await post("office/Clerk/hermit", null, spare[1]);
        await page.goto(`http://${spare[1]}/`);
        await sees(page, "nonode@nohost", /^peak .* MiB$/);
        await click(page, "Ring");
        await sees(page, "100.0 %");
        await find(page, "her");
        await click(page, "hermit");
        await confirmed(page, "Put to sleep");
        await sees(page, /^asleep$/, "how=sleep");
        process.kill(pid);
        await sees(page, "The server is not responding.");
    },
    "about:blank",
);

await test("a node that goes", async (page) => {
    await sees(page, "vault@127.0.0.1");
    process.kill(nodes[3].pid, "SIGKILL");
    await sees(page, /^gone$/, "3 of 4");
});

await test("the ring: who holds what, what would move, what moves", async (page) => {
    const {node} = await admin("look/office/Clerk/printer");
    await click(page, "Ring");
    await page.getByLabel("Capability").selectOption("office");
    await sees(page, "4,096 shards, placed by the strategy capped", /^belongs to [abc]@/, "No shard is moving.");
    await page.getByLabel("If this node left").selectOption(node);
    await sees(page, /1,\d{3} would move/, /^\+\d{3}$/);
    for (let i = 0; i < 12; i++) await call(`dawdler-${i}`, ":dawdle");
    mesh("drain", node, "--cookie", "mesh").catch(() => {}); // dawdlers hold their shards up; the printer stays behind
    await sees(card(page, "Moving now"), "office", node);
    await page.goto(`http://${front}/#process/office/Clerk/printer`);
    await sees(page.locator("dl"), /^running$/, node);
});

await browser.close();
process.exit();
