/* The list of findings at the top of the Overview. The server derives them (src/gateway/routes/findings/), which can
 * take seconds while a node is silent, so the screen does not wait for them. */
import {messageOf, queryOne} from "./api.js";
import {badge, setText, Table} from "./dom.js";
import {count, linkTo, listed, path, text} from "./values.js";

const PER_KIND_MAX = 3;

/** Replaces the findings of a kind beyond the first few by their number. @param {Finding[]} findings
 * @param {boolean} isWhole whether they are those of all nodes @returns {(Finding & {key: string})[]} */
function shortened(findings, isWhole) {
    return [...new Set(findings.map((f) => f.kind))].flatMap((kind) => {
        const all = findings.filter((f) => f.kind === kind);
        const total = isWhole ? all[0].of_kind : all.length;
        const more = {...all[0], who: `${count(total - PER_KIND_MAX + 1)} more`, what: "mesh doctor lists them."};
        const shown =
            total <= PER_KIND_MAX ? all : [...all.slice(0, PER_KIND_MAX - 1), {...more, remedy: "", process: null}];
        return shown.map((f, i) => ({...f, key: `${kind} ${i}`}));
    });
}

/** @param {Finding} f */
function culpritCell(f) {
    const href = f.process ? linkTo(f.process) : f.who === f.node ? `#overview/${path(f.node)}` : undefined;
    return {text: text(f.who), href, look: "id"};
}

export class Attention {
    running = false;
    /** @type {Table<Finding & {key: string}>} */
    table = new Table("Needs attention", "", (f) => f.key, [
        {title: "problem", look: "kind", value: (f) => badge(f.kind, f.level)},
        {title: "who", look: "who", value: culpritCell},
        {title: "what", look: "what", value: (f) => text(f.what)},
        {title: "remedy", look: "what quiet", value: (f) => text(f.remedy)},
        {title: "details", look: "number", value: (f) => ({text: `${f.screen} ›`, href: `#${f.screen.toLowerCase()}`})},
    ]);

    /** @param {string} only the name of a node, or "" for all */
    constructor(only) {
        this.only = only;
        this.table.node.classList.add("findings");
        setText(this.table.note, "Still checking…");
    }

    async refresh() {
        if (this.running) return;
        this.running = true;
        const result = await queryOne("findings").catch((error) => `Cannot check: ${messageOf(error)}.`);
        this.running = false;
        const {findings, older} = typeof result === "string" ? {findings: [], older: []} : result;
        const shown = findings.filter((f) => !this.only || !f.node || f.nodes.includes(this.only));
        const clear = shown.length === 0 && typeof result !== "string";
        const partly = older.length > 0 ? `Only partly checked, because of an older version: ${listed(older)}.` : "";
        this.table.show(shortened(shown, !this.only));
        const notes = [typeof result === "string" ? result : clear ? "Nothing at the moment." : "", partly];
        setText(this.table.note, notes.filter(Boolean).join(" "));
        this.table.note.className = clear ? "good" : "quiet";
    }
}
