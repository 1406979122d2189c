/* A PostgreSQL server of the browser tests' own, on a Unix socket. It ends with this program. */
import {execFileSync, spawn, spawnSync} from "node:child_process";
import {chownSync, mkdtempSync, readdirSync, rmSync} from "node:fs";
import {tmpdir} from "node:os";
import {until} from "./stage.mjs";

const VERSIONS = "/usr/lib/postgresql";

/** @param {"-u" | "-g"} flag */
const idOfPostgres = (flag) => Number(execFileSync("id", [flag, "postgres"]));

/** Creates a database. `start` returns once the server accepts connections, and `stop` once it has ended. */
export function createDatabase() {
    const bin = `${VERSIONS}/${Math.max(...readdirSync(VERSIONS).map(Number))}/bin`;
    const folder = mkdtempSync(`${tmpdir()}/mesh-pg-`);
    // The server refuses to run as root.
    const user = process.getuid?.() === 0 ? {uid: idOfPostgres("-u"), gid: idOfPostgres("-g")} : undefined;
    const options = {...user, cwd: folder, stdio: /** @type {const} */ ("ignore")};
    /** @type {import("node:child_process").ChildProcess | undefined} */
    let server;
    if (user) chownSync(folder, user.uid, user.gid);
    process.on("exit", () => {
        server?.kill("SIGQUIT");
        rmSync(folder, {recursive: true, maxRetries: 5});
    });
    execFileSync(`${bin}/initdb`, ["-D", "data", "-A", "trust", "-U", "mesh", "--no-sync"], options);
    return {
        url: `postgresql:///postgres?host=${folder}&user=mesh`,
        start() {
            server = spawn(`${bin}/postgres`, ["-D", "data", "-k", folder, "-c", "listen_addresses="], options);
            const isReady = async () => spawnSync(`${bin}/pg_isready`, ["-h", folder, "-U", "mesh"]).status === 0;
            return until("the database is ready", isReady);
        },
        stop: () => new Promise((resolve) => server?.once("exit", resolve).kill("SIGINT")),
    };
}
