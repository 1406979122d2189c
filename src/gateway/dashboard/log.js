/* Log screen (#log/LEVEL/NODE/TEXT). All screens share a cache of log lines, so only new lines are fetched. */
import {gather, queryAll} from "./api.js";
import {badge, controls, element, field, setOptions, Table} from "./dom.js";
import {byName, path, text, timestamp, typed} from "./values.js";

/** @typedef {Line & {node: string}} Logged */

const LEVELS = ["error", "warn", "info", "debug"];
const CACHE_MAX = 5000; // per level
const SHOWN_MAX = 200;
const RECENT_S = 15;

/** Newest first. @type {Logged[]} */
let cached = [];
let fetchedAt = 0;
/** The nodes that replied to the last query. @type {string[]} */
let responders = [];

/** @param {Logged} line */
function keyOf(line) {
    return `${line.node} ${line.at_ms} ${line.number}`;
}

/** @param {Logged} a @param {Logged} b */
function newestFirst(a, b) {
    return b.at_ms - a.at_ms || b.number - a.number;
}

/** Fetches recent lines, or the whole log after a pause or when a new node appears. */
export async function readLog() {
    const now = Date.now();
    const all = now - fetchedAt > (RECENT_S - 5) * 1000;
    const answers = await queryAll("log", String(all ? 0 : RECENT_S));
    const nodes = answers.filter((answer) => answer.value).map((answer) => answer.node);
    fetchedAt = all || nodes.every((node) => responders.includes(node)) ? now : 0;
    responders = nodes;
    const byKey = new Map([...cached, ...gather(answers, (list) => list)].map((line) => [keyOf(line), line]));
    const lines = [...byKey.values()].sort(newestFirst);
    cached = LEVELS.flatMap((level) => lines.filter((line) => line.level === `:${level}`).slice(0, CACHE_MAX)).sort(
        newestFirst,
    );
    return {answers, lines: cached};
}

/** Parses key=value and key="value", the format of src/base/util/log/log.h. @param {Line} line */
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
    const table = new Table(title, "No recent log lines.", keyOf, [
        {title: "time", look: "whole", value: (line) => timestamp(line.at_ms)},
        {title: "level", value: (line) => badge(text(line.level), text(line.level))},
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
        setOptions(this.level, LEVELS);
        setOptions(this.from, [text(from)], "all");
        this.level.value = LEVELS.find((known) => known === level) ?? "debug";
        this.words.value = text(words);
        this.table.empty = "No recent log lines match.";
        const filters = controls(
            field("Down to level", this.level),
            field("Node", this.from),
            field("Containing", this.words),
        );
        filters.oninput = () => {
            history.replaceState(null, "", `#log/${path(this.level.value, this.from.value, typed(this.words.value))}`);
            this.show();
        };
        this.node = element("div", {}, filters, this.table);
    }

    async refresh() {
        const {answers, lines} = await readLog();
        const nodes = new Set(["", this.from.value, ...responders, ...lines.map((line) => line.node)]);
        setOptions(this.from, [...nodes].sort(byName), "all");
        this.show();
        return answers;
    }

    show() {
        const levels = LEVELS.slice(0, this.level.selectedIndex + 1);
        const [from, words] = [this.from.value, this.words.value.toLowerCase()];
        const lines = cached
            .filter((line) => levels.includes(text(line.level)) && (from === "" || line.node === from))
            .filter((line) => `${text(line.message)} ${text(line.fields)}`.toLowerCase().includes(words));
        this.table.show(lines, SHOWN_MAX);
    }
}
