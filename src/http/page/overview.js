/* Overview screen for all nodes, or for one (#overview/NODE). Rates and latencies cover the last polling interval. */
import {queryAll} from "./api.js";
import {element, Summary, setText, Table} from "./dom.js";
import {Hour} from "./history.js";
import {byName, bytes, count, duration, millis, NONE, path, rate, sum, text, timestamp} from "./values.js";

/** @typedef {{calls: number, errors: number, callTimes: Times, handlerTimes: Times}} Work */
/** @typedef {Answer<Stats> & Work} Row */

/** @type {Work} */
const UNKNOWN = {calls: NaN, errors: NaN, callTimes: [], handlerTimes: []};

/** @param {Times} before @param {Times} now @returns {Times} */
function timesBetween(before = [], now = []) {
    const was = new Map(before);
    return now.map(([ns, n]) => [ns, n - (was.get(ns) ?? 0)]);
}

/** @param {Times} times @param {number} share */
function quantile(times, share) {
    let left = share * sum(times.map(([, n]) => n));
    for (const [ns, n] of times.filter(([, n]) => n > 0).sort(([a], [b]) => a - b)) {
        left -= n;
        if (left <= 0) return duration(ns);
    }
    return NONE;
}

/** @param {Stats} stats */
function errorsOf(stats) {
    return stats.timeouts + stats.busy + stats.refused + stats.crashes;
}

/** Computes rates from two replies. A cached reply may repeat, and a restart resets the counters.
 * @param {Row | undefined} before @param {Answer<Stats>} now @returns {Row} */
function rowOf(before, now) {
    const [was, is] = [before?.value, now.value];
    if (!before || !was || !is || is.calls < was.calls || errorsOf(is) < errorsOf(was)) return {...now, ...UNKNOWN};
    if (before.at_ms === now.at_ms) return before;
    const seconds = (Number(now.at_ms) - Number(before.at_ms)) / 1000;
    return {
        ...now,
        calls: (is.calls - was.calls) / seconds,
        errors: (errorsOf(is) - errorsOf(was)) / seconds,
        callTimes: timesBetween(was.call_times, is.call_times),
        handlerTimes: timesBetween(was.handler_times, is.handler_times),
    };
}

/** @param {Row} row */
function stateOf({beam, value, message}) {
    if (beam) return {text: "BEAM", look: "badge"};
    if (!value) return {text: message ? "silent" : "gone", look: "badge error"};
    if (value.health?.drained) return {text: "drained", look: "badge warn"};
    return value.health?.draining ? {text: "draining", look: "badge warn"} : {text: "up", look: "badge good"};
}

/** @param {Row} row */
function storeOf({value}) {
    const store = value?.health?.store;
    if (!store) return NONE;
    const {oldest_unsaved_ms: unsavedMs = 0, oldest_load_ms: loadMs = 0} = store;
    if (store.failing_since_ms > 0) {
        const loading = loadMs > 0 ? `loading for ${millis(loadMs)}` : "failing";
        return {text: unsavedMs > 0 ? `unsaved for ${millis(unsavedMs)}` : loading, look: "badge error"};
    }
    if (store.waiting === 0) return "all saved";
    return `${count(store.waiting)} to save${unsavedMs >= 1000 ? `, oldest ${millis(unsavedMs)}` : ""}`;
}

/** @param {Row} row */
function storeError({node, value}) {
    const store = value?.health?.store;
    if (!store?.failing_since_ms) return "";
    const age = store.oldest_unsaved_ms ? ` The oldest unsaved change is ${millis(store.oldest_unsaved_ms)} old.` : "";
    return `The store of ${node} has been failing since ${timestamp(store.failing_since_ms)}: ${text(store.why)}.${age}`;
}

/** @param {number} errors */
function errorCell(errors) {
    return {text: rate(errors), look: errors > 0 ? "error" : ""};
}

export class Overview {
    /** Includes nodes that left while this screen was open. @type {Map<string, Row>} */
    rows = new Map();
    trouble = element("p", {class: "banner", role: "alert"});
    sums = new Summary();
    hour = new Hour();
    /** @type {Table<Row>} */
    table = new Table("Nodes", "No such node is connected.", (n) => n.node, [
        {title: "node", look: "whole", value: (n) => ({text: n.node, href: `#overview/${path(n.node)}`})},
        {title: "state", value: stateOf},
        {title: "calls/s", look: "number", value: (n) => rate(n.calls)},
        {title: "call p99", look: "number", value: (n) => quantile(n.callTimes, 0.99)},
        {title: "handler p99", look: "number", value: (n) => quantile(n.handlerTimes, 0.99)},
        {title: "errors/s", look: "number", value: (n) => errorCell(n.errors)},
        {title: "processes", look: "number", value: (n) => count(n.value?.processes)},
        {title: "shards", look: "number", value: (n) => count(n.value?.cluster.held || NaN)},
        {title: "memory", look: "number", value: (n) => bytes(n.value?.health?.memory_bytes)},
        {title: "store", look: "number", value: storeOf},
        {title: "up for", look: "number", value: (n) => millis(n.value?.health?.uptime_ms)},
    ]);
    node = element("div", {}, this.trouble, this.sums.node, this.hour.node, this.table.node);

    /** @param {Binary[]} args */
    constructor([only]) {
        this.only = text(only);
        if (this.only) this.node.prepend(element("h2", {class: "title"}, this.only));
    }

    async refresh() {
        const [answers] = await Promise.all([queryAll("stats"), this.hour.refresh(this.only)]);
        const before = this.rows;
        this.rows = new Map([...before.keys()].map((node) => [node, {node, ...UNKNOWN}]));
        for (const answer of answers) this.rows.set(answer.node, rowOf(before.get(answer.node), answer));
        this.show([...this.rows.values()].filter((n) => !this.only || n.node === this.only));
        return answers;
    }

    /** @param {Row[]} nodes */
    show(nodes) {
        const up = nodes.filter((n) => n.value || n.beam).length;
        const times = nodes.flatMap((n) => n.callTimes);
        setText(this.trouble, nodes.map(storeError).find(Boolean) ?? "");
        this.table.show(nodes.sort((a, b) => byName(a.node, b.node)));
        this.sums.show({
            nodes: up === nodes.length ? count(up) : {text: `${up} of ${nodes.length}`, look: "error"},
            "calls/s": rate(sum(nodes.map((n) => n.calls))),
            "call p50": quantile(times, 0.5),
            "call p99": quantile(times, 0.99),
            "errors/s": errorCell(sum(nodes.map((n) => n.errors))),
            processes: count(sum(nodes.map((n) => n.value?.processes ?? NaN))),
        });
    }
}
