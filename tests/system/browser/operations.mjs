/* Browser test: stages the incidents of clients, deployments and resources in a real cluster. The first screen and
 * `mesh doctor` must name each. SCREENSHOTS is as for incidents.mjs.
 *   operations.mjs [WORDS]    only the tests whose names contain WORDS */
import {strict as assert} from "node:assert";
import {copyFileSync, renameSync, writeFileSync} from "node:fs";
import {createServer} from "node:http";
import {finding, named, picture, underLoad} from "./findings.mjs";
import {
    BANK,
    browser,
    card,
    click,
    command,
    connect,
    end,
    env,
    front,
    home,
    join,
    MARKUP,
    OFFICE,
    post,
    publicAt,
    publicFlags,
    sees,
    startCluster,
    test,
    tokenFor,
    tuple,
    until,
} from "./stage.mjs";

const [ada, eve] = [tokenFor("ada"), tokenFor(MARKUP)];
await startCluster({a: [...OFFICE, ...publicFlags(0)], vault: BANK});

await test("an application with live clients has no finding, and shows only its own processes", async (page) => {
    const sockets = await Promise.all([...Array(10)].map(() => connect(publicAt[0], ada)));
    for (const socket of sockets) socket.push("office:Clerk:lobby", "phx_join");
    await underLoad(
        () => post("office/Clerk/lobby", tuple(":announce", 20)),
        async () => {
            await sees(card(page, /^Most called/), "lobby");
            await sees(card(page, "Needs attention"), "Nothing at the moment.");
            assert.deepEqual(await command("doctor"), {code: 0, text: "0 findings on 2 nodes\n"});
            assert.match((await command("nodes")).text, /^a@127.0.0.1 +c +up +\S+ +\d+ +1 /m);
            await sees(page.locator(".sums div").filter({hasText: "processes"}), /^1$/);
            await sees(page.locator(".sums div").filter({hasText: "sockets"}), /^10$/);
            await picture(page, "live");
            await click(page, "Processes");
            await sees(card(page, /^Most called/), "lobby");
            assert.doesNotMatch(await page.innerText("main"), /endpoint/i);
        },
    );
    for (const socket of sockets) socket.close();
});

await test("one node with the wrong key, and then a broken key file", async (page) => {
    tokenFor("ada", "wrong.key");
    const node = await join("b", ...OFFICE, ...publicFlags(1, "wrong.key"));
    await underLoad(
        () => connect(publicAt[1], ada).catch(() => {}),
        async () => {
            await named(page, "clients refused", "b@127.0.0.1", /with the reason "signature"/);
            await named(page, "settings differ", "jwt-key-file", /key set \w{8} on b@127.0.0.1/);
            await picture(page, "wrong-key");
            await finding(page, "clients refused").getByRole("link", {name: "Clients"}).click();
            await sees(card(page, /^Refusals/), "signature", "b@127.0.0.1");
        },
    );
    writeFileSync(`${home}/wrong.key`, "junk\n");
    await click(page, "Overview");
    await named(page, "token keys", "b@127.0.0.1", /wrong\.key/);
    await finding(page, "token keys").getByRole("link", {name: "Log"}).click();
    await sees(page, "cannot load credentials");
    copyFileSync(`${home}/jwt.key`, `${home}/wrong.key`);
    await click(page, "Overview");
    await until("the keys agree", async () => !/token keys|settings differ/.test((await command("doctor")).text));
    await end("b", node);
});

await test("a reconnect storm", async (page) => {
    await underLoad(
        async () => (await connect(publicAt[0], ada)).close(),
        async () => {
            await named(page, "reconnect storm", "a@127.0.0.1", /The busiest subject is ada/);
            await picture(page, "storm");
        },
    );
});

await test("a client that floods its socket", async (page) => {
    const socket = await connect(publicAt[0], eve);
    socket.push("office:Clerk:lobby", "phx_join");
    await underLoad(
        async () => [...Array(5)].map(() => socket.push("office:Clerk:lobby", "poke")),
        async () => {
            await named(page, "socket limit", "a@127.0.0.1", /socket_rate .* The busiest subject is <img src=x/);
            await finding(page, "socket limit").getByRole("link", {name: "Clients"}).click();
            await sees(card(page, "Busiest subjects"), MARKUP);
            await sees(card(page, /^Refusals/), "socket_rate");
            assert.equal(await page.locator("main img").count(), 0);
            await picture(page, "clients");
        },
    );
    socket.close();
});

await test("a process that refuses a reload, and a node that lacks the new file", async (page) => {
    /** @param {string} name @param {string} build */
    const install = (name, build) => {
        copyFileSync(`build/browser/${build}.so`, `${home}/new.so`);
        renameSync(`${home}/new.so`, `${home}/${name}.so`);
    };
    install("press", "clerk");
    const node = await join("press", "--module", `${home}/press.so`, "--reloadable");
    for (const id of ["old-hand", "novice"]) await post(`press/Clerk/${id}`, null);
    install("press", "clerk-patched");
    assert.equal((await command("reload", "press@127.0.0.1")).code, 1);
    await named(page, "reload refused", "Clerk old-hand", /MESH_ENOMATCH.* on press@127.0.0.1, .*restart: 1\./);
    await named(page, "builds differ", "Clerk", /\w{8} on press@127.0.0.1/);
    await picture(page, "reload");
    await end("press", node);
});

await test("a setting that differs", async (page) => {
    const node = await join("c", ...OFFICE, "--max-mailbox", "10");
    await named(page, "settings differ", "max-mailbox", /^Is 10 on c@127.0.0.1; \d+ on a@127.0.0.1\.$/);
    await end("c", node);
});

await test("memory near its limit", async (page) => {
    env.MEMORY_MIB = "200";
    const node = await join("attic").finally(() => delete env.MEMORY_MIB);
    assert.doesNotMatch((await command("doctor")).text, /memory/);
    await post("attic/Clerk/hoarder", tuple(":leak", 160 << 20));
    await named(page, "memory", "attic@127.0.0.1", /^Uses 1\d\d MiB of its limit of 200 MiB\.$/);
    await picture(page, "memory");
    await end("attic", node);
});

await test("a room with 150 MB of rows", async (page) => {
    for (let i = 0; i < 15; i++) await post("bank/Teller/hoard", tuple(":pile", 100 * i, 100 * i + 100));
    await named(page, "growing table", "Teller hoard", /"pile" has 1[34]\d MiB in 1500 rows/);
    await finding(page, "growing table").getByRole("link", {name: "Processes"}).click();
    await sees(card(page, "Largest tables"), "hoard", /^1[34]\d MiB, growing$/);
    await picture(page, "tables");
});

await test("a service that fails, and recovers", async (page) => {
    let status = 503;
    const server = createServer((_, response) => response.writeHead(status).end());
    await new Promise((resolve) => server.listen(0, "127.0.0.1", () => resolve(null)));
    const {port} = /** @type {import("node:net").AddressInfo} */ (server.address());
    const node = await join("shop", "--service", `payments,url=http://127.0.0.1:${port}`);
    await underLoad(
        (n) => post(`shop/Clerk/order-${n}`, ":pay"),
        async () => {
            await named(
                page,
                "fetches failing",
                "payments",
                /from shop@127.0.0.1 failed, the latest of Clerk: status 503/,
            );
            await picture(page, "fetches");
            status = 200;
            await finding(page, "fetches failing").waitFor({state: "detached"});
        },
    );
    await end("shop", node);
    server.close();
});

await test("a node whose mailboxes are too small", async (page) => {
    const node = await join("booth", "--max-mailbox", "2");
    await underLoad(
        () => Promise.all([...Array(8)].map(() => post("booth/Clerk/teller", tuple(":nap", 10)))),
        async () => {
            await named(page, "limit reached", "booth@127.0.0.1", /the limit max_mailbox \d+ times/);
            await named(page, "calls failing", "Clerk in booth", /failed with MESH_EBUSY/);
        },
    );
    await end("booth", node);
});

await test("a node that was left drained", async (page) => {
    const node = await join("d", ...OFFICE);
    await command("drain", "d@127.0.0.1");
    const {next} = await named(page, "drained", "d@127.0.0.1", /serves none/);
    assert.equal((await command(...next.split(" ").slice(1))).code, 0);
    await finding(page, "drained").waitFor({state: "detached"});
    await end("d", node);
});

await test("a node that is killed again and again", async (page) => {
    for (let i = 0; i < 3; i++) await end("phoenix", await join("phoenix"), "SIGKILL");
    await named(page, "lost node", "phoenix@127.0.0.1", /without a stop/);
    await join("phoenix");
    await finding(page, "lost node").waitFor({state: "detached"});
    await named(page, "restarts", "phoenix@127.0.0.1", /3 times in 30 min/);
    await picture(page, "restarts");
});

await test("a node that is frozen", async (page) => {
    const node = await join("sleeper");
    process.kill(node.pid, "SIGSTOP");
    await named(page, "lost node", "sleeper@127.0.0.1", /cannot reach it/);
    process.kill(node.pid, "SIGCONT");
    await page.goto(`http://${front}/#overview`);
    await finding(page, "lost node", "sleeper").waitFor({state: "detached"});
});

await browser.close();
process.exit();
