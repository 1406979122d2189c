/* Who waits for whom, without a screen. Each waits for one other at most, so every chain ends at one who waits for
 * nobody, or runs into a ring. */
import {bytesOf, linkTo, path, text} from "./values.js";

const CUT_BYTES = 64; // an id that is waited for comes cut there

/** @typedef {{key: string, name: string, module: string, href?: string}} Party key "": it is no process */
/** @typedef {Party & {waiters: Vertex[], on?: Vertex, since?: number, why?: string}} Vertex */
/** @typedef {{end: Vertex, ring: Set<Vertex>, size: number}} Knot all who wait, by way of others, for `end` */

/** @param {Binary | undefined} capability @param {Binary} module @param {Binary} id @returns {Party} */
export function partyOf(capability, module, id) {
    const key = JSON.stringify([capability, module, ...bytesOf(id).slice(0, CUT_BYTES)]);
    return {key, name: text(id), module: text(module), href: capability && linkTo({capability, module, id})};
}

/** @param {Wait} wait @returns {Party} */
export function callerOf({capability, module, id}) {
    return module === null ? {key: "", name: "a task", module: ""} : partyOf(capability, module, id);
}

/** @param {Wait} wait @returns {Party} */
export function calleeOf({on, on_capability, on_module, on_id}) {
    if (on_module === null)
        return {key: "", name: {await: "a task", call: "an answer"}[text(on)] ?? "blocking work", module: ""};
    const party = partyOf(on_capability, on_module, on_id);
    return bytesOf(on_id).length < CUT_BYTES ? party : {...party, href: linkToSearch(on_id)};
}

/** @param {Binary} prefix */
function linkToSearch(prefix) {
    return `#processes/${path(prefix)}`;
}

/** Tasks that call no process are left out: the dashboard's own questions are such. @param {Wait[]} waits */
function verticesOf(waits) {
    /** @type {Map<string, Vertex>} */
    const vertices = new Map();
    const vertexOf = (/** @type {Party} */ party) => {
        const vertex = vertices.get(party.key) ?? {...party, waiters: []};
        vertices.set(party.key || String(vertices.size), vertex);
        return vertex;
    };
    for (const wait of waits) {
        const [caller, callee] = [callerOf(wait), calleeOf(wait)];
        if (!caller.key && !callee.key) continue;
        // Long ids that differ only behind the cut are different processes: neither a ring nor one that waits twice.
        const twin = caller.key === callee.key || vertices.get(caller.key)?.since !== undefined;
        const vertex = vertexOf(twin ? {...caller, key: ""} : caller);
        Object.assign(vertex, caller, {since: wait.since_ms}, callee.key ? {on: vertexOf(callee)} : {why: callee.name});
        vertex.on?.waiters.push(vertex);
    }
    return vertices.values();
}

/** Rings first, then those that hold up most. @param {Wait[]} waits @returns {Knot[]} */
export function knotsOf(waits) {
    /** @type {Map<Vertex, Knot>} */
    const knots = new Map();
    for (let at of verticesOf(waits)) {
        /** @type {Set<Vertex>} */
        const way = new Set();
        for (; !knots.has(at) && !way.has(at); at = at.on ?? at) way.add(at);
        const knot = knots.get(at) ?? {
            end: at,
            ring: new Set(at.on ? [...way].slice([...way].indexOf(at)) : []),
            size: 0,
        };
        knot.size += way.size;
        for (const vertex of way) knots.set(vertex, knot);
    }
    return [...new Set(knots.values())].sort((a, b) => b.ring.size - a.ring.size || b.size - a.size);
}
