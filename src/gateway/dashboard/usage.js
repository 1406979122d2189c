/* Sums the nodes' reports by module: rates and errors, crashes, and builds. Independent of the DOM. */
import {gather} from "./api.js";
import {byName, sum, text} from "./values.js";

const RATES_MS = 10000; // rates cover about this long
const STALE_MS = 60000;

/** @typedef {{total: number, perSecond: number}} Counter perSecond is NaN until a node has replied twice */
/** @typedef {{capability: string, module: string, errors: Map<string, Counter>, times: Times}
 *     & Record<CounterName | "handlers", Counter>} Usage times: the handlers that the rates cover */
/** @typedef {"calls" | "casts" | "infos" | "crashes" | "dropped" | "handler_ns"} CounterName */

/** Each node's recent replies, oldest first, shared by all screens.
 * @type {Map<string, {at: number, byKey: Map<string, ModuleStats>, complete: boolean, calls: number}[]>} */
const replies = new Map();

/** @param {ModuleStats} stats */
function keyOf(stats) {
    return JSON.stringify([stats.capability, stats.module]);
}

/** Returns those of a node's earlier replies that rates may still need; the first is the one to compare with. A cached
 * reply may repeat, and a restart resets the counters.
 * @template {{at: number}} R @param {R[] | undefined} earlier @param {number} at the time of the latest reply
 * @param {(reply: R) => boolean} hasLowerCounters */
export function recentOf(earlier = [], at, hasLowerCounters) {
    const kept = earlier.every(hasLowerCounters) ? earlier.filter((r) => r.at < at && at - r.at < STALE_MS) : [];
    while (kept.length > 1 && at - kept[1].at >= RATES_MS) kept.shift();
    return kept;
}

/** @param {Times} before @param {Times} now @returns {Times} */
export function timesBetween(before = [], now = []) {
    const was = new Map(before);
    return now.map(([ns, n]) => [ns, n - (was.get(ns) ?? 0)]);
}

/** Stores a reply, and returns the one to compare it with.
 * @param {string} node @param {number} at @param {ClusterQueries["modules"]} report */
function earlierThan(node, at, {count, modules}) {
    const calls = sum([0, ...modules.map((stats) => stats.calls)]);
    const kept = recentOf(replies.get(node), at, (r) => r.calls <= calls);
    const byKey = new Map(modules.map((stats) => [keyOf(stats), stats]));
    replies.set(node, [...kept, {at, byKey, complete: count === modules.length, calls}]);
    return kept.at(0);
}

/** @param {Counter | undefined} counter @param {number} now @param {number} before @param {number} seconds */
function added(counter, now, before, seconds) {
    const perSecond = sum([counter?.perSecond ?? NaN, Math.max(0, now - before) / seconds]);
    return {total: (counter?.total ?? 0) + now, perSecond};
}

/** Calls that only inspect a process run no handler. @param {ModuleStats | undefined} stats */
function handlersOf(stats) {
    return sum([0, ...(stats?.handler_times ?? []).map(([, n]) => n)]);
}

/** @param {Usage | undefined} usage @param {ModuleStats} now @param {ModuleStats | undefined} was
 * @param {number} seconds NaN if `was` is unknown @returns {Usage} */
function addNode(usage, now, was, seconds) {
    const errors = usage?.errors ?? new Map();
    const errorsBefore = new Map(was?.errors);
    for (const [name, n] of now.errors)
        errors.set(text(name), added(errors.get(text(name)), n, errorsBefore.get(name) ?? 0, seconds));
    const times = seconds > 0 ? timesBetween(was?.handler_times, now.handler_times) : [];
    const counter = (/** @type {CounterName} */ name) => added(usage?.[name], now[name], was?.[name] ?? 0, seconds);
    return {
        calls: counter("calls"),
        casts: counter("casts"),
        infos: counter("infos"),
        crashes: counter("crashes"),
        dropped: counter("dropped"),
        handler_ns: counter("handler_ns"),
        handlers: added(usage?.handlers, handlersOf(now), handlersOf(was), seconds),
        capability: text(now.capability),
        module: text(now.module) || "(other)",
        errors,
        times: [...(usage?.times ?? []), ...times],
    };
}

/** Returns the figures of each capability and module, by name. @param {Answer<ClusterQueries["modules"]>[]} answers */
export function usageOf(answers) {
    /** @type {Map<string, Usage>} */
    const all = new Map();
    for (const {node, at_ms = 0, value} of answers) {
        const earlier = value && earlierThan(node, at_ms, value);
        for (const stats of value?.modules ?? []) {
            const was = earlier?.byKey.get(keyOf(stats));
            const seconds = earlier && (was || earlier.complete) ? (at_ms - earlier.at) / 1000 : NaN;
            all.set(keyOf(stats), addNode(all.get(keyOf(stats)), stats, was, seconds));
        }
    }
    return [...all.values()].sort((a, b) => byName(a.capability, b.capability) || byName(a.module, b.module));
}

/** Returns each kind of error of each module, the most frequent first. @param {Usage[]} usage */
export function errorsOf(usage) {
    return usage
        .flatMap(({capability, module, errors}) => [...errors].map(([error, n]) => ({capability, module, error, ...n})))
        .sort((a, b) => b.perSecond - a.perSecond || b.total - a.total);
}

/** Joins the nodes' groups, the latest first. Each shows its latest crash. @param {Answer<CrashGroup[]>[]} answers */
export function crashGroupsOf(answers) {
    /** @type {Map<string, CrashGroup & {node: string}>} */
    const all = new Map();
    for (const group of gather(answers, (list) => list).sort((a, b) => a.ago_ms - b.ago_ms)) {
        const key = JSON.stringify([group.module, group.pattern]);
        const latest = all.get(key) ?? {...group, crashes: 0};
        all.set(key, {...latest, crashes: latest.crashes + group.crashes});
    }
    return [...all.values()];
}

/** @typedef {{name: string, version: string, build: string, file: string, nodes: string[], differs: boolean}} Build
 * differs: other nodes have another build of this name, and this one is not the most common */

/** A program that contains the library is compared only with programs of the same name.
 * @param {ClusterQueries["builds"]} report */
function partsOf({version, build, file, modules}) {
    const library = {
        name: `Mesh library (${text(file).replace(/.*\//, "")})`,
        version: text(version),
        build,
        file,
    };
    return [library, ...modules.map((module) => ({...module, name: text(module.name), version: ""}))];
}

/** Returns each build of the library and of each module, with the nodes that run it.
 * @param {Answer<ClusterQueries["builds"]>[]} answers @returns {Build[]} */
export function buildsOf(answers) {
    /** @type {Map<string, Build>} */
    const all = new Map();
    for (const {name, version, node, ...part} of gather(answers, partsOf).sort((a, b) => byName(a.node, b.node))) {
        const key = JSON.stringify([name, version, part.build]);
        const build = all.get(key) ?? {name, version, build: text(part.build), file: text(part.file), nodes: []};
        all.set(key, {...build, nodes: [...build.nodes, node], differs: false});
    }
    const builds = [...all.values()];
    for (const b of builds)
        b.differs = builds.some(
            (other) => other !== b && other.name === b.name && other.nodes.length >= b.nodes.length,
        );
    return builds.sort((a, b) => +!a.version - +!b.version || byName(a.name, b.name) || +a.differs - +b.differs);
}
