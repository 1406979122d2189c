/* Browser test: stages one incident after another in a real cluster, and finds each culprit from the first screen in at
 * most two clicks, and with `mesh doctor`. With SCREENSHOTS=FOLDER, it saves each screen.
 *   incidents.mjs [WORDS]    only the tests whose names contain WORDS */
import {strict as assert} from "node:assert";
import {finding, named, picture, underLoad} from "./findings.mjs";
import {
    admin,
    BANK,
    begin,
    browser,
    call,
    card,
    click,
    command,
    MARKUP,
    mesh,
    OFFICE,
    post,
    sees,
    stallStores,
    startCluster,
    test,
    tuple,
} from "./stage.mjs";

await startCluster({a: OFFICE, b: OFFICE, vault: BANK});

await test("a healthy cluster needs no attention", async (page) => {
    await sees(card(page, "Needs attention"), "Nothing at the moment.");
    await sees(card(page, "Nodes"), /^\d+\.\d+\.\d+$/);
    await picture(page, "healthy");
});

await test("an error counts for longer than one poll", async (page) => {
    const rate = page.locator(".sums div").filter({hasText: "errors/s"}).locator("dd");
    const poll = () => page.waitForResponse(/admin\/stats/);
    await sees(rate.locator(".."), /^0$/);
    await post("office/Nobody/a", null);
    await sees(rate.locator(".."), /^0\.\d+$/);
    for (let i = 0; i < 3; i++) await poll();
    assert.notEqual(await rate.innerText(), "0");
});

await test("a hot id among many, while the load lasts", async (page) => {
    const turn = (/** @type {number} */ n) =>
        Promise.all([call("fan", tuple(":pester", MARKUP, 10)), call("courier", tuple(":hire", 40 * n, 40 * n + 40))]);
    await underLoad(turn, async () => {
        await named(page, "hot id", MARKUP, /messages\/s, \d+ % of all on [ab]@/);
        await sees(
            card(page, /^Most called/)
                .locator("tbody tr")
                .first(),
            MARKUP,
        );
        await picture(page, "hot-id");
        await finding(page, "hot id", MARKUP).getByRole("link").first().click();
        await sees(page, "Clerk in office", /asked: \d\d+/);
        await page.goBack();
        await sees(finding(page, "hot id", MARKUP), "Processes");
    });
    await finding(page, "hot id", MARKUP).waitFor({state: "detached"});
    assert.equal(await page.locator("main img").count(), 0);
});

await test("a slow handler that waits", async (page) => {
    await underLoad(
        (n) =>
            Promise.all([call("sloth", tuple(":nap", 400)), call("courier", tuple(":hire", 500 * n, 500 * n + 500))]),
        async () => {
            await named(page, "slow handler", "Clerk sloth", /^Takes [\d.]+ m?s per message/);
            await picture(page, "slow-handler");
            await finding(page, "slow handler", "sloth").getByRole("link", {name: "Processes"}).click();
            await sees(card(page, /^Slowest/), "sloth");
            await picture(page, "slow-handler-processes");
        },
    );
    await card(page, /^Slowest/)
        .getByText("sloth")
        .waitFor({state: "detached"});
});

await test("a stalled store", async (page) => {
    await post("bank/Teller/savings", null);
    stallStores(true);
    const deposit = post("bank/Teller/savings", null);
    try {
        await named(page, "store stalled", "vault@127.0.0.1", /The oldest unsaved change is [\d.]+ s old/);
        assert.match((await command("nodes")).text, /^vault@127.0.0.1 +c +store_stalled /m);
        assert.match((await command("top", "--once")).text, /^vault@127.0.0.1 +store_stalled .*^store stalled /ms);
        await sees(card(page, "Nodes"), "not ready");
        await picture(page, "stalled-store");
        await finding(page, "store stalled").getByRole("link", {name: "Log"}).click();
        await sees(page, "store writes are stalled");
    } finally {
        stallStores(false);
    }
    assert.equal(await deposit, 2);
    await click(page, "Overview");
    await sees(card(page, "Nodes"), "all saved");
    assert.equal(await card(page, "Needs attention").getByText("unsaved change").count(), 0);
});

await test("a reminder backlog", async (page) => {
    await post("bank/Teller/payroll", tuple(":backlog", 200));
    await named(page, "reminders late", "Teller payroll", /has \d\d+ overdue reminders/);
    await picture(page, "reminder-backlog");
    await finding(page, "reminders late").getByRole("link", {name: "Letters"}).click();
    await sees(card(page, "Overdue reminders"), "payroll", /^chore-\d+$/);
    await picture(page, "reminder-backlog-letters");
    await admin("forget/bank/Teller/payroll", "POST");
});

await test("an undeliverable post", async (page) => {
    await post("bank/Teller/exports", tuple(":post", MARKUP));
    await named(page, "posts waiting", "Teller exports", /to Teller <img .*> in abroad .*MESH_ENO/);
    await picture(page, "undeliverable-post");
    await finding(page, "posts waiting").getByRole("link", {name: "Letters"}).click();
    await sees(card(page, "Waiting posts"), "exports", MARKUP);
    await picture(page, "undeliverable-post-letters");
});

await test("crashes and errors, by module and reason", async (page) => {
    await call("vandal", tuple(":fail", MARKUP));
    await underLoad(
        (n) => call(`intern-${n}`, tuple(":fail", tuple(":no_such_order", n))),
        async () => {
            await named(page, "crash", "intern-", /with \{:no_such_order, \d+\}\. .* like this/);
            await named(page, "calls failing", "Clerk in office", /MESH_ECRASHED/);
            await picture(page, "crashes");
            await finding(page, "calls failing", "MESH_ECRASHED").getByRole("link", {name: "Modules"}).first().click();
            await sees(card(page, "Crashes"), "{:no_such_order, *}", "<img src=x");
            await sees(card(page, "Load"), "Clerk", "office", /^< [\d.]+ [µm]?s$/);
            assert.equal(await card(page, "Crashes").locator("tbody tr").count(), 2);
            assert.equal(await page.locator("main img").count(), 0);
            await picture(page, "crashes-modules");
        },
    );
    await card(page, "Errors").getByRole("link", {name: "MESH_ECRASHED"}).click();
    await sees(card(page, "MESH_ECRASHED"), "The handler failed");
});

await test("a node with another build of a module", async (page) => {
    const flags = ["--cookie", "mesh", "--connect", "a@127.0.0.1", "--module", "build/browser/clerk-patched.so"];
    await mesh("run", "--name", "c@127.0.0.1", ...flags);
    await named(page, "builds differ", "Clerk", /^(?=.*on a@127.0.0.1, b@127.0.0.1[;.]).* \w{8} on c@127.0.0.1[;.]/);
    await sees(card(page, "Nodes").locator("tbody tr").filter({hasText: "c@127"}), /, other build$/);
    await finding(page, "builds differ").getByRole("link", {name: "Modules"}).click();
    const differing = card(page, "Builds").locator("tbody tr").filter({hasText: "differs"});
    await sees(differing, "c@127.0.0.1", "clerk-patched.so");
    assert.equal(await differing.count(), 1);
    await picture(page, "builds");
});

await test("a stuck handler, and a wait that does not end", async (page) => {
    begin("printer", ":hang");
    begin("manager", tuple(":ask", "archive", ":rest"));
    await named(page, "stuck", "Clerk printer", /Has held a thread/);
    await named(page, "long wait", "Clerk archive", /for blocking work, and holds up 1 caller\./);
    await picture(page, "many");
});

await test("older nodes and BEAM nodes are unknown, in made-up answers", async (page) => {
    const older = {node: "old@h", error: "MESH_EINVAL", message: "the node's version does not support this query"};
    await page.route(/admin\/(stats|hot_ids|modules|crashes|builds)$/, async (route) => {
        const {nodes} = await (await route.fetch()).json();
        const old = route.request().url().endsWith("stats") ? {...nodes[0], node: older.node} : older;
        await route.fulfill({json: {nodes: [...nodes, old, {node: "elixir@h", beam: true}]}});
    });
    await page.route("**/admin/findings", (route) => route.fulfill({json: {value: {findings: [], older: ["old@h"]}}}));
    await sees(card(page, "Needs attention"), "older version: old@h");
    for (const node of ["old@h", "elixir@h"])
        await sees(card(page, "Nodes").locator("tbody tr").filter({hasText: node}), "unknown");
    await click(page, "Modules");
    await sees(card(page, "Builds").locator("tbody tr").filter({hasText: "(unknown)"}), "old@h, elixir@h");
    assert.equal(await page.getByRole("alert").filter({visible: true}).count(), 0);
    await page.unrouteAll({behavior: "ignoreErrors"});
});

await test("a check that fails is not reported as healthy", async (page) => {
    await page.route("**/admin/findings", (route) => route.fulfill({status: 503, json: {message: "too busy"}}));
    await sees(card(page, "Needs attention"), "Cannot check: too busy");
    assert.equal(await page.getByText("Nothing at the moment.").count(), 0);
});

await browser.close();
process.exit();
