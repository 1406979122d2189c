/* Clients screen: the sockets and joins of each node's gateway, its refusals, and the busiest subjects. */
import {gather, isUnsupported, queryAll} from "./api.js";
import {element, pair, Table} from "./dom.js";
import {byName, count, rate, text} from "./values.js";

/** @param {Answer<Vitals>[]} answers */
export function gatewaysOf(answers) {
    const gateways = gather(answers, (vitals) => vitals.reports.filter((report) => report?.subjects));
    return gateways.sort((a, b) => byName(a.node, b.node)).map((gateway, key) => ({...gateway, key: String(key)}));
}

/** @param {{span_ms: number}} gateway @param {number} n */
function perSecond(gateway, n) {
    return rate((1000 * n) / gateway.span_ms);
}

/** @type {import("./dom.js").Column<{node: string}>} */
const NODE = {title: "node", look: "whole", value: (row) => row.node};

export class Clients {
    /** @type {Table<ReturnType<typeof gatewaysOf>[number]>} */
    gateways = new Table("Sockets", "No node reports a gateway.", (g) => g.key, [
        NODE,
        {title: "sockets", look: "number", value: (g) => count(g.sockets)},
        {title: "joins", look: "number", value: (g) => count(g.joins)},
        {title: "opened/s", look: "number", value: (g) => perSecond(g, g.opened)},
        {title: "public clients accepted/s", look: "number", value: (g) => perSecond(g, g.identified)},
    ]).stacked();
    /** @type {Table<Refusal & {key: string, node: string, span_ms: number}>} */
    refusals = new Table("Refusals and limits in the last 40 s", "None.", (r) => `${r.key} ${r.reason}`, [
        {title: "reason", value: (r) => ({text: text(r.reason), look: "code"})},
        NODE,
        {title: "per s", look: "number", value: (r) => ({text: perSecond(r, r.count), look: "error"})},
    ]);
    /** @type {Table<Subject & {key: string, node: string}>} */
    subjects = new Table("Busiest subjects", "None stands out.", (s) => JSON.stringify([s.key, s.subject]), [
        {title: "subject", value: (s) => (s.subject ? {text: text(s.subject), look: "id"} : "(anonymous clients)")},
        NODE,
        {title: "requests/s", look: "number", value: (s) => rate(s.per_s)},
    ]);
    node = element("div", {}, this.gateways, pair(this.refusals, this.subjects));

    async refresh() {
        const answers = await queryAll("vitals");
        const all = gatewaysOf(answers);
        const refusals = all.flatMap((g) => [...g.refused, ...g.limits].map((refusal) => ({...g, ...refusal})));
        const subjects = all.flatMap((g) => g.subjects.map((subject) => ({...g, ...subject})));
        this.gateways.show(all);
        this.refusals.show(refusals.sort((a, b) => b.count - a.count));
        this.subjects.show(
            subjects.sort((a, b) => b.per_s - a.per_s),
            20,
        );
        return answers.filter((answer) => !isUnsupported(answer));
    }
}
