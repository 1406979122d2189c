/* What the nodes have logged lately (#log/LEVEL/NODE/TEXT). The lines are kept for all screens, and only new ones are
 * asked for. */
import {askAll, gather} from "./ask.js";
import {element, field, offer, Table} from "./build.js";
import {byName, moment, path, text, typed} from "./values.js";

/** @typedef {Line & {node: string}} Logged */

const LEVELS = ["error", "warn", "info", "debug"];
const KEPT_MAX = 5000; // of each level
const SHOWN_MAX = 200;
const RECENT_S = 15;

/** The newest first. @type {Logged[]} */
let kept = [];
let askedAt = 0;
/** The nodes that answered last time. @type {string[]} */
let heard = [];

/** @param {Logged} line */
function keyOf(line) {
    return `${line.node} ${line.at_ms} ${line.number}`;
}

/** @param {Logged} a @param {Logged} b */
function newestFirst(a, b) {
    return b.at_ms - a.at_ms || b.number - a.number;
}

/** All lines are asked for after a pause, and when a node was not heard before. */
export async function readLog() {
    const now = Date.now();
    const all = now - askedAt > (RECENT_S - 5) * 1000;
    const answers = await askAll("log", String(all ? 0 : RECENT_S));
    const nodes = answers.filter((answer) => answer.value).map((answer) => answer.node);
    askedAt = all || nodes.every((node) => heard.includes(node)) ? now : 0;
    heard = nodes;
    const byKey = new Map([...kept, ...gather(answers, (list) => list)].map((line) => [keyOf(line), line]));
    const lines = [...byKey.values()].sort(newestFirst);
    kept = LEVELS.flatMap((level) => lines.filter((line) => line.level === `:${level}`).slice(0, KEPT_MAX)).sort(
        newestFirst,
    );
    return {answers, lines: kept};
}

/** Reads key=value and key="value", as src/base/log.h has them. @param {Line} line */
export function fieldsOf(line) {
    const fields = text(line.fields).matchAll(/(\w+)=(?:"((?:\\.|[^"\\])*)"?|(\S*))/g);
    return new Map(Array.from(fields, ([, key, quoted, bare]) => [key, bare ?? quoted.replace(/\\(["\\])/g, "$1")]));
}

/** @param {Line} line */
function explanationOf(line) {
    return `#explain/${path(line.message, typed(fieldsOf(line).get("why") ?? ""))}`;
}

/** @param {string} title */
export function linesTable(title) {
    const table = new Table(title, "Nothing was logged lately.", keyOf, [
        {title: "time", look: "whole", value: (line) => moment(line.at_ms)},
        {
            title: "level",
            value: (line) => ({
                text: text(line.level),
                look: `badge ${LEVELS.find((level) => level === text(line.level))}`,
            }),
        },
        {title: "node", look: "whole", value: (line) => line.node},
        {title: "message", look: "message", value: (line) => ({text: text(line.message), href: explanationOf(line)})},
        {title: "fields", value: (line) => ({text: text(line.fields), look: "code"})},
    ]);
    table.node.classList.add("lines");
    return table;
}

export class Log {
    level = element("select");
    from = element("select");
    words = element("input", {type: "search", autocomplete: "off", spellcheck: "false"});
    table = linesTable("Log");

    /** @param {Binary[]} args */
    constructor([level, from, words]) {
        offer(this.level, LEVELS);
        offer(this.from, [text(from)], "all");
        this.level.value = LEVELS.find((known) => known === level) ?? "debug";
        this.words.value = text(words);
        this.table.empty = "No such line was logged lately.";
        const controls = element(
            "div",
            {class: "controls"},
            field("Down to level", this.level),
            field("Node", this.from),
            field("Containing", this.words),
        );
        controls.oninput = () => {
            history.replaceState(null, "", `#log/${path(this.level.value, this.from.value, typed(this.words.value))}`);
            this.show();
        };
        this.node = element("div", {}, controls, this.table.node);
    }

    async refresh() {
        const {answers, lines} = await readLog();
        offer(this.from, [...new Set(["", ...heard, ...lines.map((line) => line.node)])].sort(byName), "all");
        this.show();
        return answers;
    }

    show() {
        const levels = LEVELS.slice(0, this.level.selectedIndex + 1);
        const [from, words] = [this.from.value, this.words.value.toLowerCase()];
        const lines = kept
            .filter((line) => levels.includes(text(line.level)) && (from === "" || line.node === from))
            .filter((line) => `${text(line.message)} ${text(line.fields)}`.toLowerCase().includes(words));
        this.table.show(lines, SHOWN_MAX);
    }
}
