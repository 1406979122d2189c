/* The saved tags and tables of a process, and a page of one table. A page is read only on request, so that it stays
 * still while the process writes. */
import {messageOf, queryOne} from "./api.js";
import {element, field, setOptions, setText, Table} from "./dom.js";
import {bytes, count, linkToTagged, text, typed} from "./values.js";

const PAGE_ROWS = 50;

/** Buttons that move through pages, of which only the beginning of the next one is known. @template Cursor */
export class Pager {
    /** The beginnings of the visited pages; the last is the current one. @type {(Cursor | undefined)[]} */
    starts = [undefined];
    /** @type {Cursor | undefined} */
    next;
    requests = 0; // so that the reply to a superseded request is ignored
    status = element("p", {class: "quiet", role: "status"});
    back = element("button", {click: () => this.turn(false)}, "Previous page");
    forward = element("button", {click: () => this.turn(true)}, "Next page");
    node = element("div", {class: "controls"}, this.back, this.forward, this.status);

    /** @param {(start: Cursor | undefined) => Promise<{next: Cursor | null, show: () => string}>} read
     * show displays the page, and returns its status. */
    constructor(read) {
        this.read = read;
    }

    /** @param {Cursor} [start] */
    begin(start) {
        this.starts = [start];
        return this.load();
    }

    /** @param {boolean} forward */
    turn(forward) {
        if (forward ? this.next === undefined : this.starts.length === 1) return;
        if (forward) this.starts.push(this.next);
        else this.starts.pop();
        this.load();
    }

    async load() {
        const request = ++this.requests;
        this.next = undefined;
        const page = await this.read(this.starts.at(-1)).catch((error) => ({next: null, show: () => messageOf(error)}));
        if (request !== this.requests) return;
        this.next = page.next ?? undefined;
        setText(this.status, page.show());
        // A disabled button would lose the focus.
        this.back.ariaDisabled = String(this.starts.length === 1);
        this.forward.ariaDisabled = String(this.next === undefined);
    }
}

/** @param {TableRow} row */
function valueCell({value, truncated}) {
    return {text: text(value) + (truncated ? "… (truncated)" : ""), look: "code value"};
}

export class SavedTables {
    choice = element("select", {change: () => this.restart()});
    order = element("select", {change: () => this.begin()});
    from = element("input", {type: "search", autocomplete: "off", autocapitalize: "off", spellcheck: "false"});
    /** @type {Pager<Binary>} */
    pager = new Pager((start) => this.read(start));
    tables = new Table(
        "Tables",
        "No tables.",
        (/** @type {{name: Binary, count: number}} */ t) => JSON.stringify(t.name),
        [
            {title: "table", value: (t) => text(t.name)},
            {title: "rows", look: "number", value: (t) => count(t.count)},
        ],
    );
    rows = new Table("Rows", "No rows.", (/** @type {TableRow} */ row) => JSON.stringify(row.key), [
        {title: "key", look: "key", value: (row) => ({text: text(row.key), look: "code value"})},
        {title: "value", value: valueCell},
        {title: "size", look: "number wide", value: (row) => bytes(row.bytes)},
    ]);

    /** @param {Identity} process */
    constructor(process) {
        this.process = process;
        this.tags = new Table("Tags", "No tags.", (/** @type {Tag} */ tag) => JSON.stringify(tag.name), [
            {title: "tag", value: (tag) => text(tag.name)},
            {
                title: "value",
                value: (tag) => ({text: text(tag.value), href: linkToTagged(process, tag), look: "code value"}),
            },
        ]);
        setOptions(this.order, ["ascending", "descending"]);
        const form = element(
            "form",
            {class: "controls"},
            field("Table", this.choice),
            field("Order", this.order),
            field("From key", this.from),
            element("button", {}, "Show"),
        );
        form.onsubmit = (event) => {
            event.preventDefault();
            this.begin();
        };
        this.rows.scroll.before(form, this.pager.node);
        this.rows.node.classList.add("across");
        for (const table of [this.tags, this.tables, this.rows]) table.node.hidden = true;
    }

    /** @param {NodeQueries["show"]} shown */
    show({tags, tables = [], table_count: total = 0}) {
        this.tags.node.hidden = this.tables.node.hidden = tags === undefined;
        this.rows.node.hidden = tables.length === 0;
        this.tags.show(tags ?? []);
        this.tables.show(tables);
        if (total > tables.length) setText(this.tables.note, `The first ${count(tables.length)} of ${count(total)}.`);
        const chosen = this.choice.value;
        setOptions(
            this.choice,
            tables.map(({name}) => String(name)),
        ); // names are UTF-8, so they are strings
        if (this.choice.value !== chosen && tables.length > 0) this.restart();
    }

    restart() {
        this.from.value = "";
        this.begin();
    }

    begin() {
        this.pager.begin(this.from.value === "" ? undefined : typed(this.from.value));
    }

    reload() {
        if (!this.rows.node.hidden) this.pager.load();
    }

    /** @param {Binary | undefined} start */
    async read(start) {
        const {capability, module, id} = this.process;
        const page = [this.choice.value, this.order.value, String(PAGE_ROWS), ...(start === undefined ? [] : [start])];
        const {rows, next, count: total} = await queryOne("table", capability, module, id, ...page);
        const show = () => {
            this.rows.show(rows);
            return `Page ${this.pager.starts.length}: ${count(rows.length)} of ${count(total)} rows, as saved.`;
        };
        return {next, show};
    }
}
