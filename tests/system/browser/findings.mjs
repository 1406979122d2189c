/* Helpers of the tests that stage incidents. With SCREENSHOTS=FOLDER, `picture` saves a screen wide and narrow, light
 * and dark. */
import {strict as assert} from "node:assert";
import {setTimeout as sleep} from "node:timers/promises";
import {card, command, sees, until} from "./stage.mjs";

/** @import {Page} from "playwright-core" */

/** @param {Page} page @param {string} kind @param {string} who */
export function finding(page, kind, who = "") {
    const rows = card(page, "Needs attention").locator("tbody tr");
    return rows.filter({has: page.getByText(kind, {exact: true})}).filter({hasText: who});
}

/** Checks that the screen fits a phone. @param {Page} page @param {string} name */
export async function picture(page, name) {
    const folder = process.env.SCREENSHOTS;
    for (const width of [390, 1200]) {
        await page.setViewportSize({width, height: 800});
        assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), width, name);
        for (const colorScheme of folder ? /** @type {const} */ (["dark", "light"]) : []) {
            await page.emulateMedia({colorScheme});
            await page.screenshot({path: `${folder}/${name}-${width}-${colorScheme}.png`, fullPage: true});
        }
    }
}

/** Runs steps while `turn` is repeated. @param {(n: number) => Promise<unknown>} turn @param {() => Promise<void>} steps */
export async function underLoad(turn, steps) {
    let over = false;
    const load = (async () => {
        for (let n = 0; !over; n++) await Promise.all([turn(n), sleep(20)]);
    })();
    await steps().finally(() => {
        over = true;
    });
    await load;
}

/** Waits until the first screen and `mesh doctor` both have a finding, and returns that of the command.
 * @param {Page} page @param {string} kind @param {string} who @param {RegExp} what */
export async function named(page, kind, who, what) {
    /** @type {(Finding & {next: string}) | undefined} */
    let found;
    await sees(finding(page, kind, who), what);
    await until(`mesh doctor has the finding "${kind}"`, async () => {
        const {code, text} = await command("doctor", "--json");
        /** @type {(Finding & {next: string})[]} */
        const findings = JSON.parse(text).findings;
        assert.equal(code, findings.length > 0 ? 1 : 0);
        found = findings.find((f) => f.kind === kind && f.who.includes(who) && what.test(f.what));
        return found !== undefined;
    });
    assert.ok(found);
    await sees(finding(page, kind, who), found.remedy);
    return found;
}
