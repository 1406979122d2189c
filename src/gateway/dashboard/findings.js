/* The rules that turn the nodes' reports into findings: each current problem and its cause. Independent of the DOM. */
import {gather} from "./api.js";
import {componentsOf, partyOf} from "./graph.js";
import {hotIdCell, hotIdsOf} from "./hot.js";
import {onePerStore, uniqueQuarantines} from "./letters.js";
import {buildsOf, crashGroupsOf, errorsOf, usageOf} from "./usage.js";
import {count, duration, linkTo, listed, millis, path, rate, sum, text, timestamp} from "./values.js";

/** @typedef {{kind: string, level: "error" | "warn", who: {text: string, href?: string}, what: string,
 *     screen?: string}} Finding screen: the one that has the details */
/** @typedef {{[Q in keyof ClusterQueries]?: Answer<ClusterQueries[Q]>[]}} Reports */

const HOT = {perSecond: 50, share: 0.01, timesTenth: 5};
const SLOW_NS = 100e6;
const SLOW_STORE_MS = 2000;
const WAIT_MS = 2000;
const BACKLOG = 1000; // messages, or half of the mailbox
const EXPIRY_MS = 28 * 86400000;
const RECENT_MS = 60000; // of crashes

/** @param {string} node */
function nodeCell(node) {
    return {text: node, href: `#overview/${path(node)}`};
}

/** @param {Identity} p */
function processCell(p) {
    return p.module === null ? {text: "a task"} : {text: nameOf(p), href: linkTo(p)};
}

/** @param {Identity} p */
function nameOf(p) {
    return `${text(p.module)} ${text(p.id)}`;
}

/** @param {number} n @param {string} noun */
function counted(n, noun, suffix = "") {
    return `${count(n)}${suffix} ${noun}${n === 1 ? "" : "s"}`;
}

/* ---- nodes and stores ---- */

/** @param {Answer<Stats>} answer @returns {Finding[]} */
function ofNode({node, beam, value, message}) {
    if (beam || value) return [];
    const what = message ? `Does not answer: ${text(message)}.` : "Has left the cluster since this screen was opened.";
    return [{kind: message ? "silent node" : "node gone", level: "error", who: {text: node}, what, screen: "Log"}];
}

/** @param {Answer<Stats>} answer @param {Answer<Health>[]} health @returns {Finding[]} */
function ofStore({node, value}, health) {
    const store = value?.health?.store;
    const unsavedMs = store?.oldest_unsaved_ms ?? 0;
    if (!store || (store.failing_since_ms === 0 && unsavedMs < SLOW_STORE_MS)) return [];
    const age = unsavedMs > 0 ? ` The oldest unsaved change is ${millis(unsavedMs)} old.` : "";
    const common = {who: nodeCell(node), screen: "Log"};
    if (store.failing_since_ms === 0) return [{...common, kind: "slow store", level: "warn", what: age.trim()}];
    const state = text(health.find((answer) => answer.node === node)?.value?.state);
    const kind = state.startsWith("store_") ? state.replace("_", " ") : "store failing";
    const what = `Since ${timestamp(store.failing_since_ms)}: ${text(store.why)}.${age}`;
    return [{...common, kind, level: "error", what: `${what} Calls to durable processes wait.`}];
}

/** @param {Answer<Stats>} answer @returns {Finding[]} */
function ofTypes({node, value}) {
    if (!value?.schema_refusals) return [];
    const what = `Has refused ${counted(value.schema_refusals, "time")} since its start to misread saved data.`;
    return [{kind: "types changed", level: "error", who: nodeCell(node), what, screen: "Log"}];
}

/** A drain is intended, and ofStore says more about a store that it sees failing.
 * @param {Answer<Health>[]} answers @param {Answer<Stats>[]} stats @returns {Finding[]} */
function ofHealth(answers, stats) {
    const failing = new Set(stats.filter(({value}) => value?.health?.store?.failing_since_ms).map(({node}) => node));
    return gather(answers, (health) => [{state: text(health.state), why: text(health.why)}])
        .filter(({node, state}) => !/^(serving|drain)/.test(state) && !(state.startsWith("store") && failing.has(node)))
        .map(({node, state, why}) => ({
            kind: state.replaceAll("_", " "),
            level: "error",
            who: nodeCell(node),
            what: `Not ready: ${why}.`,
            screen: "Log",
        }));
}

const CERTIFICATES = /** @type {const} */ ([
    ["certificate_expires_ms", "Its certificate"],
    ["chain_expires_ms", "An intermediate certificate"],
    ["ca_expires_ms", "The certificate of its CA"],
]);

/** @param {Health & {node: string}} health @returns {Finding[]} */
function ofSecrets(health) {
    /** @param {string} kind @param {string} what @param {Finding["level"]} level */
    const finding = (kind, what, level = "warn") => ({kind, level, who: nodeCell(health.node), what, screen: "Log"});
    const findings = CERTIFICATES.filter(([key]) => health[key] > 0 && health[key] - health.now_ms < EXPIRY_MS).map(
        ([key, name]) =>
            health[key] > health.now_ms
                ? finding("certificate", `${name} expires in ${millis(health[key] - health.now_ms)}.`)
                : finding("certificate", `${name} has expired: ${timestamp(health[key])}.`, "error"),
    );
    if (health.tls_files_refused)
        findings.push(finding("TLS files", "Has refused its new files, and uses the old ones."));
    if (health.plain_allowed)
        findings.push(
            finding("plain allowed", `Accepts connections without TLS, and has ${count(health.plain_links)}.`),
        );
    if (health.old_cookie_links)
        findings.push(
            finding("old cookie", `Has ${counted(health.old_cookie_links, "link")} made with the old cookie.`),
        );
    return findings;
}

/** @param {Answer<ClusterQueries["builds"]>[]} answers @returns {Finding[]} */
function ofBuilds(answers) {
    const builds = buildsOf(answers);
    const names = new Set(builds.filter((b) => b.differs).map((b) => b.name));
    const groups = [...names].map((name) => ({name, builds: builds.filter((b) => b.name === name)}));
    const libraries = builds.filter((b) => b.version);
    if (new Set(libraries.map((b) => b.version)).size > 1 && !libraries.some((b) => b.differs))
        groups.unshift({name: "Mesh", builds: libraries});
    return groups.map(({name, builds}) => ({
        kind: "builds differ",
        level: "warn",
        who: {text: name},
        what: `${builds.map((b) => `${b.version} ${b.build.slice(0, 8)} on ${listed(b.nodes, 3)}`.trim()).join("; ")}.`,
        screen: "Modules",
    }));
}

/* ---- processes ---- */

/** @param {Answer<Busy[]>[]} answers @returns {Finding[]} */
function ofBusy(answers) {
    const all = gather(answers, (list) => list).sort((a, b) => b.handler_ms - a.handler_ms || b.mailbox - a.mailbox);
    return all.flatMap((p) => {
        const common = {who: processCell(p), screen: "Processes"};
        const full = p.max_mailbox > 0 && p.mailbox >= p.max_mailbox;
        const queued = `${counted(p.mailbox, "message")} queued on ${p.node}${full ? "; more are refused" : ""}.`;
        /** @type {Finding} */
        const finding = p.stuck
            ? {
                  ...common,
                  kind: "stuck",
                  level: "error",
                  what: `Has held a thread of ${p.node} for ${millis(p.handler_ms)}.`,
              }
            : {...common, kind: full ? "mailbox full" : "long mailbox", level: full ? "error" : "warn", what: queued};
        return p.stuck || p.mailbox >= Math.min(BACKLOG, p.max_mailbox / 2 || Infinity) ? [finding] : [];
    });
}

/** A handler that has not returned is in no sample. Stuck ones have their own finding.
 * @param {Answer<ClusterQueries["waits"]>[]} answers @param {Answer<Busy[]>[]} busy @returns {Finding[]} */
function ofWaits(answers, busy) {
    const stuck = gather(busy, (list) => list.filter((p) => p.stuck && p.module !== null));
    const known = new Set(stuck.map((p) => partyOf(p.capability, p.module, p.id).key));
    return componentsOf(gather(answers, (value) => value.waits.filter((wait) => wait.since_ms >= WAIT_MS)))
        .filter(({end}) => end.key && !known.has(end.key))
        .map(({end, size}) => {
            const since = end.since ?? Math.max(...end.waiters.map((waiter) => waiter.since ?? 0));
            const what = end.why
                ? `Has waited ${millis(since)} for ${end.why}`
                : `Has not replied for ${millis(since)}`;
            return {
                kind: "long wait",
                level: "warn",
                who: {text: `${end.module} ${end.name}`, href: end.href},
                what: `${what}${size > 1 ? `, and holds up ${counted(size - 1, "caller")}` : ""}.`,
                screen: "Waiting",
            };
        });
}

/** An id is hot if it stands far above the tenth. @param {Answer<ClusterQueries["hot_ids"]>[]} answers
 * @returns {Finding[]} */
function ofHotIds(answers) {
    const {mostCalled, slowest} = hotIdsOf(answers);
    const least = Math.max(HOT.perSecond, HOT.timesTenth * (mostCalled.at(9)?.perSecond ?? 0));
    /** @param {import("./hot.js").Hot} p @param {string} kind @param {string} what @returns {Finding} */
    const finding = (p, kind, what) => {
        const cell = hotIdCell(p);
        return {
            kind,
            level: "warn",
            who: {text: `${text(p.module)} ${cell.text}`, href: cell.href},
            what,
            screen: "Processes",
        };
    };
    return [
        ...mostCalled
            .filter((p) => p.perSecond >= least && p.share >= HOT.share)
            .map((p) =>
                finding(p, "hot id", `${rate(p.perSecond)} messages/s, ${count(100 * p.share)} % of all on ${p.node}.`),
            ),
        ...slowest
            .filter((p) => p.mean_ns >= SLOW_NS)
            .map((p) =>
                finding(p, "slow handler", `Takes ${duration(p.mean_ns)} per message on ${p.node}, waits included.`),
            ),
    ];
}

/* ---- failures ---- */

/** @param {Answer<CrashGroup[]>[]} answers @returns {Finding[]} */
function ofCrashes(answers) {
    return crashGroupsOf(answers)
        .filter((g) => g.ago_ms < RECENT_MS)
        .map((g) => {
            const others = `${count(g.crashes)} crashes ${g.pattern ? "like this" : "of various kinds"} since the start`;
            const latest = `Crashed ${millis(g.ago_ms || 1)} ago with ${text(g.reason)}.`;
            const what = g.crashes > 1 ? `${latest} Its module has had ${others}.` : latest;
            return {kind: "crash", level: "error", who: processCell(g), what, screen: "Modules"};
        });
}

/** @param {Answer<ClusterQueries["modules"]>[]} answers @returns {Finding[]} */
function ofErrors(answers) {
    return errorsOf(usageOf(answers))
        .filter((e) => e.perSecond > 0)
        .map((e) => ({
            kind: "calls failing",
            level: "error",
            who: {text: e.capability ? `${e.module} in ${e.capability}` : "Unknown or other modules"},
            what: `${rate(e.perSecond)} per second with ${e.error}.`,
            screen: "Modules",
        }));
}

const LETTER_KINDS = /** @type {const} */ ([
    ["post", "posts waiting", "undelivered post"],
    ["reminder", "reminders late", "overdue reminder"],
    ["dead", "dead letters", "dead letter"],
]);

/** @param {Letter} letter */
function describeLetter({kind, name, to, age_ms, reason}) {
    const why = reason ? `: ${text(reason)}.` : ".";
    if (text(kind) === "dead") return `Its message “${text(name)}” was given up${why}`;
    if (!to) return `Its ${text(kind)} “${text(name)}” is ${age_ms ? `${millis(age_ms)} ` : ""}late${why}`;
    const waits = age_ms ? `has waited ${millis(age_ms)}` : "waits";
    return `Its post to ${nameOf(to)} in ${text(to.capability)} ${waits}${why}`;
}

/** Names the process of the oldest listed letter of each kind.
 * @param {Answer<ClusterQueries["letter_counts"]>[]} answers @returns {Finding[]} */
function ofLetters(answers) {
    const stores = onePerStore(answers);
    return LETTER_KINDS.flatMap(([name, kind, noun]) => {
        const total = sum([0, ...stores.map((census) => census[name].count)]);
        if (total === 0) return [];
        const [oldest] = stores
            .flatMap((census) => census.letters.filter((letter) => text(letter.kind) === name))
            .sort((a, b) => (b.age_ms ?? 0) - (a.age_ms ?? 0));
        const all = `The cluster has ${counted(total, noun, stores.some((census) => census[name].more) ? "+" : "")}.`;
        const who = oldest ? processCell(oldest) : {text: "A store"};
        return [
            {kind, level: "error", who, what: oldest ? `${describeLetter(oldest)} ${all}` : all, screen: "Letters"},
        ];
    });
}

/** @param {Answer<Quarantined[]>[]} answers @returns {Finding[]} */
function ofQuarantines(answers) {
    return uniqueQuarantines(answers).map((q) => ({
        kind: "quarantined",
        level: "error",
        who: processCell(q),
        what: `Has ended a node with ${text(q.signal)}, and may not run for ${millis(q.remaining_ms)}.`,
        screen: "Letters",
    }));
}

/** Returns the findings, errors first, and causes before their usual effects. @param {Reports} reports */
export function findingsOf({stats = [], health = [], busy = [], ...reports}) {
    return [
        ...stats.flatMap(ofNode),
        ...ofHealth(health, stats),
        ...stats.flatMap((answer) => ofStore(answer, health)),
        ...stats.flatMap(ofTypes),
        ...ofQuarantines(reports.quarantined ?? []),
        ...ofBusy(busy),
        ...ofCrashes(reports.crashes ?? []),
        ...ofLetters(reports.letter_counts ?? []),
        ...ofErrors(reports.modules ?? []),
        ...ofHotIds(reports.hot_ids ?? []),
        ...ofWaits(reports.waits ?? [], busy),
        ...gather(health, (value) => [value]).flatMap(ofSecrets),
        ...ofBuilds(reports.builds ?? []),
    ].sort((a, b) => +(b.level === "error") - +(a.level === "error"));
}
