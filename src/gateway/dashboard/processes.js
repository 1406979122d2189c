/* Processes screen (#processes/PREFIX or #processes/CAPABILITY/MODULE/TAG/VALUE): search by id or tag, and the
 * processes that stand out. */
import {gather, queryAll} from "./api.js";
import {badge, bar, element, field, formOf, keyOfProcess, PROCESS_COLUMNS, pair, Table, TYPED_EXACTLY} from "./dom.js";
import {HotIds} from "./hot.js";
import {Found, Largest, Tagged} from "./search.js";
import {bytes, count, millis, path, rate, text, typed} from "./values.js";

const LISTED_MAX = 20;

/** CPU or mailbox usage in permille, as the nodes rank it. @param {Busy} p */
function weightOf(p) {
    return Math.max(p.core_permille, (1000 * p.mailbox) / (p.max_mailbox || Infinity));
}

/** @param {Busy} p */
function mailboxOf(p) {
    return p.max_mailbox > 0 && p.mailbox >= p.max_mailbox
        ? {text: `${count(p.mailbox)}, full`, look: "error"}
        : count(p.mailbox);
}

/** Returns the tables of each store's latest measurement, largest first.
 * @param {Answer<ClusterQueries["largest_tables"]>[]} answers */
export function largestTables(answers) {
    const all = gather(answers, (value) => [value]).sort((a, b) => a.counted_ms - b.counted_ms);
    return [...new Map(all.map((value) => [text(value.store), value])).values()]
        .flatMap(({node, store, tables}) => tables.map((table) => ({...table, node, store})))
        .sort((a, b) => b.bytes - a.bytes);
}

export class Processes {
    id = element("input", {type: "search", ...TYPED_EXACTLY});
    found = new Found();
    hot = new HotIds();
    /** @type {Table<Busy & {node: string}>} */
    busiest = new Table("Busiest", "No process is busy.", keyOfProcess, [
        ...PROCESS_COLUMNS,
        {title: "core", look: "number", value: (p) => bar(`${rate(p.core_permille / 10)} %`, p.core_permille / 1000)},
        {title: "mailbox", look: "number", value: mailboxOf},
    ]);
    /** @type {Table<Busy & {node: string}>} */
    stuck = new Table("Stuck", "No handler is stuck.", keyOfProcess, [
        ...PROCESS_COLUMNS,
        {title: "for", look: "number", value: (p) => ({text: millis(p.handler_ms), look: "error"})},
        {title: "mailbox", look: "number", value: mailboxOf},
    ]);
    /** @type {Table<Crashing & {node: string}>} */
    crashing = new Table("Crashing", "No process has crashed.", keyOfProcess, [
        ...PROCESS_COLUMNS,
        {title: "crashes", look: "number", value: (p) => count(p.crashes)},
        {
            title: "last",
            look: "number",
            value: (p) => (p.backs_off ? badge("backing off", "error") : `${millis(p.ago_ms || 1)} ago`),
        },
    ]);
    /** @type {Table<SizedTable & {node: string, store: Binary}>} */
    tables = new Table(
        "Largest tables",
        "No table has been found.",
        (t) => path(t.store, t.capability, t.module, t.id, t.table),
        [
            ...PROCESS_COLUMNS.slice(0, 2),
            {title: "table", value: (t) => text(t.table)},
            {title: "rows", look: "number", value: (t) => count(t.rows)},
            {title: "size", look: "number", value: (t) => bytes(t.bytes) + (t.growing ? ", growing" : "")},
        ],
    ).stacked();

    /** @param {Binary[]} args @param {() => void} refreshNow refreshes the screen immediately */
    constructor(args, refreshNow) {
        const prefix = args.length === 1 ? args[0] : undefined;
        const tagged = new Tagged(args);
        /** The prefix for the next search. @type {Binary | undefined} */
        this.wanted = prefix;
        this.id.value = text(prefix);
        this.found.table.node.hidden = true;
        const find = () => {
            this.wanted = typed(this.id.value);
            history.replaceState(null, "", `#processes/${path(this.wanted)}`);
            refreshNow();
        };
        const form = formOf("controls", "Find", find, field("Id or id prefix", this.id));
        const lists = pair(this.stuck, this.crashing, this.busiest, new Largest().table, this.tables);
        this.node = element("div", {}, form, this.found.table, tagged.form, tagged.table, this.hot, lists);
    }

    async search() {
        const prefix = this.wanted;
        if (prefix === undefined) return;
        const shown = this.found.table.node;
        this.found = new Found(); // a slow earlier search must not overwrite these results
        shown.replaceWith(this.found.table.node);
        await this.found.search(prefix);
        if (this.wanted === prefix) this.wanted = undefined;
    }

    async refresh() {
        const [busy, crashing, hot, tables] = await Promise.all([
            queryAll("busy"),
            queryAll("crashing"),
            queryAll("hot_ids"),
            queryAll("largest_tables"),
            this.search(),
        ]);
        this.hot.show(hot, LISTED_MAX / 2);
        this.tables.show(largestTables(tables), LISTED_MAX);
        const all = gather(busy, (list) => list);
        this.stuck.show(
            all.filter((p) => p.stuck).sort((a, b) => b.handler_ms - a.handler_ms),
            LISTED_MAX,
        );
        this.busiest.show(
            all
                .filter((p) => !p.stuck)
                .sort((a, b) => weightOf(b) - weightOf(a))
                .slice(0, LISTED_MAX / 2),
        );
        this.crashing.show(
            gather(crashing, (list) => list).sort((a, b) => +b.backs_off - +a.backs_off || a.ago_ms - b.ago_ms),
            LISTED_MAX,
        );
        return crashing.some((answer) => answer.message) ? crashing : busy;
    }
}
