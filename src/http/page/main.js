/* Which screen is seen, and when it asks again: less often in a large cluster, and not while nobody looks. */
import {askForToken, keepToken, messageOf, missing, Refusal} from "./ask.js";
import {say} from "./build.js";
import {Explanation} from "./explain.js";
import {Log} from "./log.js";
import {Overview} from "./overview.js";
import {Process} from "./process.js";
import {Processes} from "./processes.js";
import {Ring} from "./ring.js";
import {fromSegment, moment} from "./values.js";
import {Waiting} from "./waiting.js";

const AGAIN_MS = 2000;
const AGAIN_PER_NODE_MS = 100;

/** tab: the one in the header that it belongs to.
 * @type {Record<string, {tab: string, Screen: new (args: Binary[], again: () => void) => View}>} */
const SCREENS = {
    overview: {tab: "Overview", Screen: Overview},
    ring: {tab: "Ring", Screen: Ring},
    processes: {tab: "Processes", Screen: Processes},
    process: {tab: "Processes", Screen: Process},
    waiting: {tab: "Waiting", Screen: Waiting},
    log: {tab: "Log", Screen: Log},
    explain: {tab: "Log", Screen: Explanation},
};

const [place, trouble, updated, pause] = ["screen", "trouble", "updated", "pause"].map(
    (id) => /** @type {HTMLElement} */ (document.getElementById(id)),
);
const tabs = [.../** @type {NodeListOf<HTMLAnchorElement>} */ (document.querySelectorAll("nav a"))];
/** @type {View} */
let screen;
let paused = false;
let turns = 0; // a look that a later one has overtaken has nothing to say any more

async function look() {
    const turn = ++turns;
    let nodes = 0;
    try {
        const answers = await screen.refresh();
        if (turn !== turns) return;
        nodes = answers.length;
        say(trouble, missing(answers));
        say(updated, `as of ${moment(Date.now())}`);
    } catch (error) {
        if (turn !== turns) return;
        if (error instanceof Refusal && error.status === 401) return signIn();
        say(trouble, messageOf(error));
    }
    setTimeout(() => turn === turns && lookIfWatched(), Math.max(AGAIN_MS, nodes * AGAIN_PER_NODE_MS));
}

function lookIfWatched() {
    if (!paused && !document.hidden) look();
}

async function signIn() {
    say(trouble, sessionStorage.getItem("token") === null ? "A token is needed." : "The token was not accepted.");
    if (
        await askForToken(
            "Enter the token of --http-read-token-file or --http-token-file, or the one that mesh dashboard printed.",
        )
    )
        look();
}

function enter() {
    // `mesh dashboard` prints an address with a token in it, which is not to stay in sight.
    if (location.hash.startsWith("#token=")) {
        keepToken(location.hash.slice("#token=".length));
        history.replaceState(null, "", "#overview");
    }
    const [name, ...segments] = location.hash.slice(1).split("/");
    const {tab, Screen} = SCREENS[Object.hasOwn(SCREENS, name) ? name : "overview"];
    screen = new Screen(segments.map(fromSegment), look);
    place.replaceChildren(screen.node);
    for (const link of tabs) link.setAttribute("aria-current", link.text === tab ? "page" : "false");
    document.title = `${tab} – Mesh`;
    say(trouble, "");
    look();
}

/** @param {KeyboardEvent} event */
function obey(event) {
    if (event.ctrlKey || event.altKey || event.metaKey || document.activeElement?.closest("input, select, dialog"))
        return;
    tabs[Number(event.key) - 1]?.click();
    if (event.key === "p") pause.click();
    if (event.key !== "/") return;
    event.preventDefault();
    if (place.querySelector("[type=search]") === null) {
        history.pushState(null, "", "#processes");
        enter();
    }
    place.querySelector("input")?.focus();
}

pause.addEventListener("click", () => {
    paused = !paused;
    say(pause, paused ? "Resume" : "Pause");
    lookIfWatched();
});
document.addEventListener("keydown", obey);
document.addEventListener("visibilitychange", lookIfWatched);
addEventListener("hashchange", () => {
    enter();
    place.focus({preventScroll: true});
    scrollTo(0, 0);
});
enter();
