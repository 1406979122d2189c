/* Entry point of the dashboard: routing, keyboard shortcuts and polling. Polling slows down in large clusters and stops
 * while the tab is hidden. */
import {describeFailures, isDenied, messageOf, promptForToken, storeToken} from "./api.js";
import {Clients} from "./clients.js";
import {setText} from "./dom.js";
import {Explanation} from "./explain.js";
import {Letters} from "./letters.js";
import {Log} from "./log.js";
import {Modules} from "./modules.js";
import {Overview} from "./overview.js";
import {Process} from "./process.js";
import {Processes} from "./processes.js";
import {Ring} from "./ring.js";
import {dated, fromSegment, sentence, timestamp} from "./values.js";
import {Waiting} from "./waiting.js";

const POLL_MS = 2000;
const POLL_PER_NODE_MS = 100;

/** tab is the header tab that is highlighted for the screen.
 * @type {Record<string, {tab: string, Screen: new (args: Binary[], again: () => void) => View}>} */
const SCREENS = {
    overview: {tab: "Overview", Screen: Overview},
    ring: {tab: "Ring", Screen: Ring},
    processes: {tab: "Processes", Screen: Processes},
    process: {tab: "Processes", Screen: Process},
    waiting: {tab: "Waiting", Screen: Waiting},
    log: {tab: "Log", Screen: Log},
    explain: {tab: "Log", Screen: Explanation},
    letters: {tab: "Letters", Screen: Letters},
    modules: {tab: "Modules", Screen: Modules},
    clients: {tab: "Clients", Screen: Clients},
};

const [place, trouble, updated, pause, signInButton] = ["screen", "trouble", "updated", "pause", "sign-in"].map(
    (id) => /** @type {HTMLElement} */ (document.getElementById(id)),
);
const tabs = [.../** @type {NodeListOf<HTMLAnchorElement>} */ (document.querySelectorAll("nav a"))];
/** @type {View} */
let screen;
let paused = false;
let pollCount = 0; // counts polls, so that the result of a superseded poll is ignored
let shownAt = 0; // when the screen was last refreshed; 0 if never

/** The time gets its date when the polls no longer replace it. */
function showAge() {
    const format = paused || place.classList.contains("outdated") ? dated : timestamp;
    setText(updated, shownAt > 0 ? `as of ${format(shownAt)}` : "");
}

/** @param {string} words for the banner @param {boolean} failed whether the screen could not be refreshed */
function showOutcome(words, failed) {
    const isOutdated = failed && shownAt > 0;
    if (failed) screen.showUnknown?.();
    place.classList.toggle("outdated", isOutdated);
    setText(trouble, isOutdated ? `${words} The data shown is out of date.` : words);
    showAge();
}

async function poll() {
    const pollId = ++pollCount;
    let nodes = 0;
    try {
        const answers = await screen.refresh();
        if (pollId !== pollCount) return;
        nodes = answers.length;
        shownAt = Date.now();
        signInButton.hidden = true;
        showOutcome(describeFailures(answers), false);
    } catch (error) {
        if (pollId !== pollCount) return;
        if (isDenied(error)) return signIn();
        showOutcome(sentence(messageOf(error)), true);
    }
    setTimeout(() => pollId === pollCount && pollIfVisible(), Math.max(POLL_MS, nodes * POLL_PER_NODE_MS));
}

function pollIfVisible() {
    if (!paused && !document.hidden) poll();
}

async function signIn() {
    showOutcome(sessionStorage.getItem("token") === null ? "A token is needed." : "The token was not accepted.", true);
    signInButton.hidden = false;
    const token = await promptForToken(
        "Enter the token of --http-read-token-file or --http-token-file, or the one that mesh dashboard printed.",
    );
    if (token === null) return;
    storeToken(token);
    poll();
}

function navigate() {
    // `mesh dashboard` prints a URL that contains a token. Remove the token from the address bar.
    if (location.hash.startsWith("#token=")) {
        storeToken(location.hash.slice("#token=".length));
        history.replaceState(null, "", "#overview");
    }
    const [name, ...segments] = location.hash.slice(1).split("/");
    const {tab, Screen} = SCREENS[Object.hasOwn(SCREENS, name) ? name : "overview"];
    screen = new Screen(segments.map(fromSegment), poll);
    place.replaceChildren(screen.node);
    for (const link of tabs) link.setAttribute("aria-current", link.text === tab ? "page" : "false");
    document.title = `${tab} – Mesh`;
    shownAt = 0;
    showOutcome("", false);
    poll();
}

/** @param {KeyboardEvent} event */
function handleKey(event) {
    if (event.ctrlKey || event.altKey || event.metaKey || document.activeElement?.closest("input, select, dialog"))
        return;
    tabs[Number(event.key) - 1]?.click();
    if (event.key === "p") pause.click();
    if (event.key !== "/") return;
    event.preventDefault();
    if (place.querySelector("[type=search]") === null) {
        history.pushState(null, "", "#processes");
        navigate();
    }
    place.querySelector("input")?.focus();
}

pause.addEventListener("click", () => {
    paused = !paused;
    setText(pause, paused ? "Resume" : "Pause");
    showAge();
    pollIfVisible();
});
signInButton.addEventListener("click", () => signIn());
document.addEventListener("keydown", handleKey);
document.addEventListener("visibilitychange", pollIfVisible);
addEventListener("hashchange", () => {
    navigate();
    place.focus({preventScroll: true});
    scrollTo(0, 0);
});
navigate();
