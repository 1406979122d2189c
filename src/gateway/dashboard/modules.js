/* Modules screen: load, errors and crashes by capability and module, and the builds that the nodes run. */
import {isUnsupported, queryAll} from "./api.js";
import {badge, element, faultCell, PROCESS_COLUMNS, setText, Table} from "./dom.js";
import {buildsOf, crashGroupsOf, errorsOf, usageOf} from "./usage.js";
import {count, duration, listed, millis, NONE, path, quantile, rate, sum, text} from "./values.js";

/** @import {Build, Usage} from "./usage.js" */

const LISTED_MAX = 200;
const BUILD_DIGITS = 12;

/** @type {import("./dom.js").Column<{capability: string, module: string}>[]} */
const NAMES = [
    {title: "module", value: (m) => ({text: m.module, look: "id"})},
    {title: "capability", value: (m) => m.capability || NONE},
];

/** @param {Usage} m */
function meanOf(m) {
    return duration(m.handler_ns.perSecond / m.handlers.perSecond);
}

/** The nodes report buckets that are a factor of four apart. @param {Usage} m */
function p99Of(m) {
    const bound = quantile(m.times, 0.99);
    return Number.isFinite(bound) ? `< ${duration(bound)}` : NONE;
}

export class Modules {
    /** @type {Table<Usage>} */
    load = new Table("Load", "No module has had a message.", (m) => JSON.stringify([m.capability, m.module]), [
        ...NAMES,
        {title: "calls/s", look: "number", value: (m) => rate(m.calls.perSecond)},
        {title: "casts/s", look: "number wide", value: (m) => rate(m.casts.perSecond)},
        {title: "infos/s", look: "number wide", value: (m) => rate(m.infos.perSecond)},
        {
            title: "errors/s",
            look: "number",
            value: (m) => faultCell(sum([0 * m.calls.perSecond, ...[...m.errors.values()].map((n) => n.perSecond)])),
        },
        {title: "crashes/s", look: "number wide", value: (m) => faultCell(m.crashes.perSecond)},
        {title: "dropped/s", look: "number wide", value: (m) => faultCell(m.dropped.perSecond)},
        {title: "mean handler", look: "number", value: meanOf},
        {title: "handler p99", look: "number wide", value: p99Of},
    ]).stacked();
    /** @type {Table<ReturnType<typeof errorsOf>[number]>} */
    errors = new Table("Errors", "No call has failed.", (e) => JSON.stringify([e.capability, e.module, e.error]), [
        ...NAMES,
        {title: "error", look: "whole", value: (e) => ({text: e.error, href: `#explain/${path(e.error)}`})},
        {title: "per s", look: "number", value: (e) => faultCell(e.perSecond)},
        {title: "since start", look: "number", value: (e) => count(e.total)},
    ]).stacked();
    /** @type {Table<CrashGroup & {node: string}>} */
    crashes = new Table("Crashes", "No process has crashed.", (g) => JSON.stringify([g.module, g.pattern]), [
        {title: "module", value: (g) => ({text: text(g.module), look: "id"})},
        {title: "reason", value: (g) => (g.pattern ? {text: text(g.pattern), look: "code id"} : "(other reasons)")},
        {title: "since start", look: "number", value: (g) => count(g.crashes)},
        {title: "latest", look: "number", value: (g) => `${millis(g.ago_ms || 1)} ago`},
        {...PROCESS_COLUMNS[0], title: "latest id"},
        {title: "latest reason", look: "wide", value: (g) => ({text: text(g.reason), look: "code id"})},
    ]).stacked();
    /** @type {Table<Build>} */
    builds = new Table("Builds", "", (b) => JSON.stringify([b.name, b.version, b.build]), [
        {title: "module", value: (b) => ({text: b.name, look: "id"})},
        {
            title: "build",
            look: "whole",
            value: (b) => ({text: `${b.version} ${b.build.slice(0, BUILD_DIGITS)}`.trim() || NONE, look: "code"}),
        },
        {title: "nodes", value: (b) => ({text: listed(b.nodes), look: b.differs ? "warn" : ""})},
        {title: "", value: (b) => (b.differs ? badge("differs", "warn") : "")},
        {title: "file", value: (b) => ({text: b.file, look: "code"})},
    ]).stacked();
    unknown = element("p", {class: "quiet"});
    node = element("div", {}, this.unknown, this.load, this.errors, this.crashes, this.builds);

    async refresh() {
        const [modules, crashes, builds] = await Promise.all([
            queryAll("modules"),
            queryAll("crashes"),
            queryAll("builds"),
        ]);
        const usage = usageOf(modules);
        const unknown = builds.filter((answer) => answer.beam || isUnsupported(answer)).map(({node}) => node);
        const missing = `Not included: ${listed(unknown)}. These nodes do not report their modules.`;
        setText(this.unknown, unknown.length > 0 ? missing : "");
        this.load.show(usage, LISTED_MAX);
        this.errors.show(errorsOf(usage), LISTED_MAX);
        this.crashes.show(crashGroupsOf(crashes), LISTED_MAX);
        this.builds.show([
            ...buildsOf(builds),
            ...(unknown.length > 0
                ? [{name: "(unknown)", version: "", build: "", file: "", nodes: unknown, differs: false}]
                : []),
        ]);
        return modules.filter((answer) => !isUnsupported(answer));
    }
}
