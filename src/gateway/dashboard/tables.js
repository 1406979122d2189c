/* The saved tags and tables of a process, and a page of one table. A page is read only on request, so that it stays
 * still while the process writes. */
import {queryOne} from "./api.js";
import {element, field, formOf, Pager, setOptions, setText, Table, TYPED_EXACTLY} from "./dom.js";
import {bytes, count, linkToTagged, text, typed} from "./values.js";

const PAGE_ROWS = 50;

/** @param {TableRow} row */
function valueCell({value, truncated}) {
    return {text: text(value) + (truncated ? "… (truncated)" : ""), look: "code value"};
}

/** @template T @param {Table<T>} table @param {T[]} items @param {number} total */
function showFirst(table, items, total) {
    table.show(items);
    if (total > items.length) setText(table.note, `The first ${count(items.length)} of ${count(total)}.`);
}

export class SavedTables {
    choice = element("select", {change: () => this.begin()});
    order = element("select", {change: () => this.begin()});
    from = element("input", TYPED_EXACTLY);
    /** @type {Table<{name: Binary, count: number}>} */
    tables = new Table("Tables", "No tables.", (t) => JSON.stringify(t.name), [
        {title: "table", value: (t) => text(t.name)},
        {title: "rows", look: "number", value: (t) => count(t.count)},
    ]);
    rows = new Table("Rows", "No rows.", (/** @type {TableRow} */ row) => JSON.stringify(row.key), [
        {title: "key", look: "key", value: (row) => ({text: text(row.key), look: "code value"})},
        {title: "value", value: valueCell},
        {title: "size", look: "number wide", value: (row) => bytes(row.bytes)},
    ]);
    pager = new Pager((start) => this.read(start), this.rows);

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
        const fields = [field("Table", this.choice), field("Order", this.order), field("From key", this.from)];
        this.pager.node.before(formOf("controls fields", "Show", () => this.begin(), ...fields));
        this.rows.node.classList.add("across");
        this.hide();
    }

    hide() {
        for (const table of [this.tags, this.tables, this.rows]) table.node.hidden = true;
    }

    /** @param {NodeQueries["show"]} shown */
    show({tags, tables = [], tag_count: tagTotal = 0, table_count: tableTotal = 0}) {
        this.tags.node.hidden = this.tables.node.hidden = tags === undefined;
        this.rows.node.hidden = tables.length === 0;
        showFirst(this.tags, tags ?? [], tagTotal);
        showFirst(this.tables, tables, tableTotal);
        const chosen = this.choice.value;
        setOptions(
            this.choice,
            tables.map(({name}) => String(name)),
        ); // names are UTF-8, so they are strings
        if (this.choice.value !== chosen && tables.length > 0) this.begin();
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
        return {items: rows, next, note: `${count(rows.length)} of ${count(total)} rows in the store`};
    }
}
