/* Overview screen for all nodes, or for one (#overview/NODE). Rates and latencies cover about ten seconds. */
import {queryAll, queryOne} from "./api.js";
import {Attention} from "./attention.js";
import {gatewaysOf} from "./clients.js";
import {badge, element, faultCell, Summary, Table} from "./dom.js";
import {Hour} from "./history.js";
import {HotIds} from "./hot.js";
import {buildsOf, recentOf, timesBetween} from "./usage.js";
import {byName, bytes, count, duration, listed, millis, NONE, path, quantile, rate, sum, text} from "./values.js";

/** @typedef {{calls: number, errors: number, callTimes: Times, handlerTimes: Times}} Work */
/** @typedef {"left" | "gone" | "unknown"} Absence left: on purpose; unknown: the page cannot reach the cluster */
/** @typedef {Answer<Stats> & Work & {replies?: {at: number, stats: Stats}[], absence?: Absence}} Row
 * replies: the recent ones, oldest first */

const HOT_IDS_SHOWN = 5;
const CAPABILITIES_SHOWN = 3;

/** @type {Work} */
const UNKNOWN = {calls: NaN, errors: NaN, callTimes: [], handlerTimes: []};

/** Computes rates since an earlier reply. One polling interval would miss most errors of calls that time out.
 * @param {Row | undefined} before @param {Answer<Stats>} now @returns {Row} */
function rowOf(before, now) {
    const [at, is] = [Number(now.at_ms), now.value];
    if (!is) return {...now, ...UNKNOWN};
    const earlier = recentOf(before?.replies, at, ({stats}) => stats.calls <= is.calls && stats.errors <= is.errors);
    const replies = [...earlier, {at, stats: is}];
    if (earlier.length === 0) return {...now, ...UNKNOWN, replies};
    const [was, seconds] = [earlier[0].stats, (at - earlier[0].at) / 1000];
    return {
        ...now,
        replies,
        calls: (is.calls - was.calls) / seconds,
        errors: (is.errors - was.errors) / seconds,
        callTimes: timesBetween(was.call_times, is.call_times),
        handlerTimes: timesBetween(was.handler_times, is.handler_times),
    };
}

/** Whether a node that was draining has exited since the list of nodes was made.
 * @param {Row | undefined} before @param {Answer<Stats>} now */
function isExiting(before, {error}) {
    return (error === "MESH_ELOST" || error === "MESH_ESTOPPING") && Boolean(before?.value?.health?.draining);
}

/** @param {Row} row @param {Health | undefined} health */
function stateOf({beam, value, absence}, health) {
    if (absence) return badge(absence, absence === "gone" ? "error" : "");
    if (beam) return {text: "BEAM", look: "badge"};
    if (!value) return badge("silent", "error");
    if (value.health?.drained) return badge("drained", "warn");
    if (value.health?.draining) return badge("draining", "warn");
    return health && text(health.state) !== "serving" ? badge("not ready", "error") : badge("up", "good");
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

/** @param {string} node @param {NodeQueries["capabilities"]} capabilities */
function capabilitiesOf(node, capabilities) {
    const names = capabilities.filter((c) => c.registered_by.map(text).includes(node)).map((c) => text(c.name));
    return listed(names, CAPABILITIES_SHOWN) || NONE;
}

export class Overview {
    /** Includes nodes that left while this screen was open. @type {Map<string, Row>} */
    rows = new Map();
    /** By node. @type {Map<string, import("./dom.js").Cell>} */
    versions = new Map();
    /** By node. @type {Map<string, Health | undefined>} */
    health = new Map();
    /** @type {NodeQueries["capabilities"]} */
    capabilities = [];
    /** The nodes whose loss their peers would report, or that were seen draining. @type {Set<string>} */
    mayLeave = new Set();
    hot = new HotIds();
    sums = new Summary();
    hour = new Hour();
    /** @type {Table<Row>} */
    table = new Table("Nodes", "No such node is connected.", (n) => n.node, [
        {title: "node", look: "whole", value: (n) => ({text: n.node, href: `#overview/${path(n.node)}`})},
        {title: "state", value: (n) => stateOf(n, this.health.get(n.node))},
        {title: "capabilities", value: (n) => capabilitiesOf(n.node, this.capabilities)},
        {title: "calls/s", look: "number", value: (n) => rate(n.calls)},
        {title: "call p99", look: "number", value: (n) => duration(quantile(n.callTimes, 0.99))},
        {title: "handler p99", look: "number wide", value: (n) => duration(quantile(n.handlerTimes, 0.99))},
        {title: "errors/s", look: "number", value: (n) => faultCell(n.errors)},
        {title: "processes", look: "number", value: (n) => count(n.value?.processes)},
        {title: "shards", look: "number wide", value: (n) => count(n.value?.cluster.held || NaN)},
        {title: "memory", look: "number", value: (n) => bytes(n.value?.health?.memory_bytes)},
        {title: "store", look: "number", value: storeOf},
        {title: "up for", look: "number", value: (n) => millis(n.value?.health?.uptime_ms)},
        {title: "version", look: "number", value: (n) => this.versions.get(n.node) ?? NONE},
    ]).stacked();

    /** @param {Binary[]} args */
    constructor([only]) {
        this.only = text(only);
        this.attention = new Attention(this.only);
        this.node = element(
            "div",
            {},
            this.attention.table,
            this.sums,
            this.hour,
            this.hour.note,
            this.table,
            this.hot,
        );
        if (this.only) this.node.prepend(element("h2", {class: "title"}, this.only));
    }

    /** @param {string} node */
    isShown(node) {
        return !this.only || node === this.only;
    }

    /** Fetches a report of the nodes that are shown. The rest of the screen does without it if that fails.
     * @template {"hot_ids" | "builds" | "health"} Q @param {Q} name */
    async report(name) {
        const answers = await queryAll(name).catch(() => []);
        return answers.filter(({node}) => this.isShown(node));
    }

    /** @param {Answer<ClusterQueries["builds"]>[]} builds @param {Answer<Health>[]} health */
    noteStates(builds, health) {
        const differing = new Set(buildsOf(builds).flatMap((build) => (build.differs ? build.nodes : [])));
        this.health = new Map(health.map(({node, value}) => [node, value]));
        for (const {node, value} of builds) {
            const version = value ? text(value.version) : "unknown";
            this.versions.set(node, differing.has(node) ? badge(`${version}, other build`, "warn") : version);
        }
    }

    shownRows() {
        const rows = [...this.rows.values()].filter((n) => this.isShown(n.node));
        return rows.sort((a, b) => byName(a.node, b.node));
    }

    async refresh() {
        this.attention.refresh();
        const [replies, capabilities, hotIds, builds, health, vitals] = await Promise.all([
            queryAll("stats"),
            queryOne("capabilities"),
            this.report("hot_ids"),
            this.report("builds"),
            this.report("health"),
            queryAll("vitals").catch(() => []),
            this.hour.refresh(this.only),
        ]);
        this.capabilities = capabilities;
        const before = this.rows;
        const answers = replies.filter((answer) => !isExiting(before.get(answer.node), answer));
        const losses = vitals.flatMap(({value}) => value?.losses ?? []);
        const lost = vitals.some(({value}) => value) ? losses.filter((l) => !l.is_back).map((l) => text(l.node)) : null;
        this.rows = new Map([...before.keys()].map((node) => [node, this.absentRow(node, lost)]));
        for (const answer of answers) this.rows.set(answer.node, rowOf(before.get(answer.node), answer));
        for (const name of capabilities.flatMap((c) => c.registered_by)) this.mayLeave.add(text(name));
        for (const {node, value} of answers) if (value?.health?.draining) this.mayLeave.add(node);
        this.hour.showGaps(losses.filter((loss) => this.isShown(text(loss.node))));
        this.hot.show(hotIds, HOT_IDS_SHOWN);
        this.noteStates(builds, health);
        const gateways = gatewaysOf(vitals).filter(({node}) => this.isShown(node));
        this.show(this.shownRows(), sum(gateways.map((gateway) => gateway.sockets)));
        return answers;
    }

    /** A node that is no longer listed has left on purpose, if its peers would report its loss and do not.
     * @param {string} node @param {string[] | null} lost null if no node has reported @returns {Row} */
    absentRow(node, lost) {
        const hasLeft = this.mayLeave.has(node) && lost !== null && !lost.includes(node);
        return {node, ...UNKNOWN, absence: hasLeft ? "left" : "gone"};
    }

    showUnknown() {
        for (const [node, {absence = "unknown"}] of this.rows) this.rows.set(node, {node, ...UNKNOWN, absence});
        this.capabilities = [];
        this.hot.show([], HOT_IDS_SHOWN);
        if (this.rows.size > 0) this.show(this.shownRows(), NaN);
    }

    /** @param {Row[]} nodes @param {number} sockets */
    show(nodes, sockets) {
        const up = nodes.filter((n) => n.value || n.beam).length;
        const expected = nodes.filter((n) => n.absence !== "left").length;
        const share = up === expected ? count(up) : {text: `${up} of ${expected}`, look: "error"};
        const times = nodes.flatMap((n) => n.callTimes);
        this.table.show(nodes);
        this.sums.show({
            nodes: nodes.some((n) => n.absence === "unknown") ? NONE : share,
            "calls/s": rate(sum(nodes.map((n) => n.calls))),
            "call p50": duration(quantile(times, 0.5)),
            "call p99": duration(quantile(times, 0.99)),
            "errors/s": faultCell(sum(nodes.map((n) => n.errors))),
            processes: count(sum(nodes.map((n) => n.value?.processes ?? NaN))),
            sockets: count(sockets),
        });
    }
}
