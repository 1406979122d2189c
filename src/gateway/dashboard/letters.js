/* Letters screen: waiting posts, overdue reminders, dead letters and quarantined ids. Nodes that share a store count
 * the same letters, and all nodes know the same quarantines, so each is shown once. */
import {gather, queryAll} from "./api.js";
import {badge, element, PROCESS_COLUMNS, Summary, setText, Table} from "./dom.js";
import {count, linkTo, millis, NONE, sum, text, timestamp} from "./values.js";

const KINDS = /** @type {const} */ ([
    ["post", "Waiting posts", "No post is waiting."],
    ["reminder", "Overdue reminders", "No reminder is overdue."],
    ["dead", "Dead letters", "No message was given up."],
]);

const HINT = " retries or drops them, and lifts a quarantine.";

/** @typedef {Letter & {node: string}} Row */
/** @typedef {Quarantined & {node: string}} Held */

const [ID, MODULE] = PROCESS_COLUMNS;

/** @param {Row} letter */
function receiverOf({to}) {
    if (!to) return NONE;
    return {text: `${text(to.module)} ${text(to.id)} in ${text(to.capability)}`, href: linkTo(to), look: "id"};
}

/** A post's reason is about its receiver, so the titles must tell the two processes apart.
 * @type {import("./dom.js").Column<Row>[]} */
const PARTIES = [
    {title: "from", value: (l) => ({text: `${text(l.module)} ${text(l.id)}`, href: linkTo(l), look: "id"})},
    {title: "to", value: receiverOf},
];

/** @param {string} kind @param {string} title @param {string} empty @returns {Table<Row>} */
function tableOf(kind, title, empty) {
    return new Table(title, empty, (/** @type {Row} */ l) => JSON.stringify([l.node, linkTo(l), l.name]), [
        ...(kind === "post" ? PARTIES : [ID, MODULE]),
        {title: "name", look: "wide", value: (l) => text(l.name)},
        {title: "status", look: "wide", value: (l) => ({text: text(l.status), look: "badge"})},
        {title: "age", look: "number", value: (l) => millis(l.age_ms ?? NaN)},
        {title: "attempts", look: "number wide", value: (l) => count(l.attempts)},
        {title: "reason", look: "reason", value: (l) => text(l.reason)},
        {title: "payload", look: "wide", value: (l) => text(l.payload)},
    ]).stacked();
}

/** @param {Census} census */
function totalOf(census) {
    return census.post.count + census.reminder.count + census.dead.count;
}

/** Returns one count for each store: the highest, since a node knows only whether its own modules are missing.
 * @param {Answer<ClusterQueries["letter_counts"]>[]} answers */
function onePerStore(answers) {
    const all = gather(answers, ({store, census}) => (census ? [{...census, store: text(store)}] : []));
    all.sort((a, b) => totalOf(a) - totalOf(b) || a.counted_ms - b.counted_ms);
    return [...new Map(all.map((census) => [census.store, census])).values()];
}

/** @param {Answer<Quarantined[]>[]} answers */
function uniqueQuarantines(answers) {
    return [...new Map(gather(answers, (list) => list).map((q) => [linkTo(q), q])).values()];
}

/** @param {Census & {node: string}} census */
function troubleOf({node, failing, counted_ms}) {
    if (counted_ms === 0) return `${node} has ${failing ? "failed to read" : "not yet counted"} its store.`;
    return failing ? `${node} cannot read its store. Its letters are those of ${timestamp(counted_ms)}.` : "";
}

export class Letters {
    trouble = element("p", {class: "banner", role: "alert"});
    sums = new Summary();
    tables = KINDS.map(([kind, title, empty]) => tableOf(kind, title, empty));
    quarantined = new Table("Quarantined ids", "No id is in quarantine.", (/** @type {Held} */ q) => linkTo(q), [
        ID,
        MODULE,
        {title: "signal", value: (q) => badge(text(q.signal), "error")},
        {title: "signals", look: "number wide", value: (q) => count(q.signals)},
        {title: "ends in", look: "number", value: (q) => millis(q.remaining_ms)},
    ]);
    hint = element("p", {class: "quiet"}, element("code", {}, "mesh letters"), HINT);
    node = element("div", {}, this.trouble, this.sums, this.quarantined, ...this.tables, this.hint);

    async refresh() {
        const [counts, quarantines] = await Promise.all([queryAll("letter_counts"), queryAll("quarantined")]);
        const stores = onePerStore(counts);
        const ids = uniqueQuarantines(quarantines);
        setText(this.trouble, stores.map(troubleOf).find(Boolean) ?? "");
        this.quarantined.show(ids);
        for (const [i, [kind, title]] of KINDS.entries()) this.showKind(this.tables[i], kind, title, stores);
        this.sums.show({"quarantined ids": {text: count(ids.length), look: ids.length > 0 ? "error" : ""}});
        return counts;
    }

    /** @param {Table<Row>} table @param {"post" | "reminder" | "dead"} kind @param {string} title
     * @param {(Census & {node: string})[]} stores */
    showKind(table, kind, title, stores) {
        const total = sum([0, ...stores.map((census) => census[kind].count)]);
        const shown = count(total) + (stores.some((census) => census[kind].more) ? "+" : "");
        const oldest = Math.max(0, ...stores.map((census) => census[kind].oldest_ms));
        const rows = stores
            .flatMap(({node, letters}) => letters.map((letter) => ({...letter, node})))
            .filter((letter) => text(letter.kind) === kind);
        table.show(rows.sort((a, b) => (b.age_ms ?? 0) - (a.age_ms ?? 0)));
        if (total > rows.length) setText(table.note, `${count(rows.length)} of ${shown}.`);
        this.sums.show({
            [title.toLowerCase()]: {text: shown, look: total > 0 ? "error" : ""},
            [`oldest ${kind === "dead" ? "dead letter" : kind}`]: millis(oldest || NaN),
        });
    }
}
