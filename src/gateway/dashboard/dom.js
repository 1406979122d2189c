/* DOM construction helpers and shared widgets. Server data is always inserted as text, never as markup. */
import {messageOf} from "./api.js";
import {dated, linkTo, rate, sentence, text} from "./values.js";

/** @typedef {Node | string | {node: Node}} Child a widget, such as a Table, stands for its node */
/** @typedef {Record<string, string | number | boolean | undefined | EventListener>} Attributes */
/** @typedef {string | {text: string, href?: string, look?: string, colour?: string, share?: number}} Cell
 * look: CSS classes; colour: colour of a marker before the text; share: length of a bar, 0 to 1. */

/** @template {Element} E @param {E} node @param {Attributes} attributes @param {Child[]} children */
function populate(node, attributes, children) {
    for (const [key, value] of Object.entries(attributes))
        if (typeof value === "function") node.addEventListener(key, value);
        else if (value !== false && value !== undefined) node.setAttribute(key, value === true ? "" : String(value));
    node.append(...children.map((child) => (typeof child === "string" || child instanceof Node ? child : child.node)));
    return node;
}

/** @template {keyof HTMLElementTagNameMap} N
 * @param {N} name @param {Attributes} attributes @param {Child[]} children */
export function element(name, attributes = {}, ...children) {
    return populate(document.createElement(name), attributes, children);
}

/** @param {string} name @param {Attributes} attributes @param {Child[]} children */
export function svg(name, attributes = {}, ...children) {
    return populate(document.createElementNS("http://www.w3.org/2000/svg", name), attributes, children);
}

/** @param {string} title @param {Child[]} children */
export function card(title, ...children) {
    return element("section", {class: "card", "aria-label": title}, element("h2", {}, title), ...children);
}

/** A row of inputs and buttons. @param {Child[]} children */
export const controls = (...children) => element("div", {class: "controls"}, ...children);

/** Cards side by side, if the screen is wide enough. @param {Child[]} children */
export const pair = (...children) => element("div", {class: "pair"}, ...children);

/** A form that calls a function instead of loading a page.
 * @param {string} look @param {string} button its text @param {() => void} onSubmit @param {Child[]} fields */
export function formOf(look, button, onSubmit, ...fields) {
    const form = element("form", {class: look}, ...fields, element("button", {}, button));
    form.onsubmit = (event) => {
        event.preventDefault();
        onSubmit();
    };
    return form;
}

/** Attributes of an input whose text the browser must not complete or correct. */
export const TYPED_EXACTLY = {autocomplete: "off", autocapitalize: "off", spellcheck: "false"};

/** @param {string} label @param {HTMLElement} control */
export function field(label, control) {
    return element("label", {}, label, control);
}

/** Sets the text only if it changed, to preserve the selection and avoid repeats by screen readers.
 * @param {Element} node @param {string} words */
export function setText(node, words) {
    if (node.textContent !== words) node.textContent = words;
}

/** @param {Element} place @param {Cell} value */
function fill(place, value) {
    const cell = typeof value === "string" ? {text: value} : value;
    const name = cell.href === undefined ? "span" : "a";
    if (place.firstElementChild?.localName !== name) place.replaceChildren(element(name));
    const inner = /** @type {HTMLElement} */ (place.firstElementChild);
    setText(inner, cell.text);
    inner.className = cell.look ?? "";
    if (cell.href !== undefined) inner.setAttribute("href", cell.href);
    if (cell.colour !== undefined) inner.style.setProperty("--colour", cell.colour);
    if (cell.share !== undefined) inner.style.setProperty("--share", `${100 * cell.share}%`);
}

/** @template T @typedef {{title: string, value: (item: T) => Cell, look?: string}} Column
 * look: "number" aligns to the right, "wide" is hidden on narrow screens. */

/** @param {string} words @param {string} level the CSS class that colours it, such as "warn" */
export const badge = (words, level) => ({text: words, look: `badge ${level}`});

/** @param {string} words @param {number} share */
export const bar = (words, share) => ({text: words, look: "bar", share});

/** A rate of failures, which is highlighted unless it is 0. @param {number} perSecond */
export const faultCell = (perSecond) => ({text: rate(perSecond), look: perSecond > 0 ? "error" : ""});

/** The columns that identify a process. @type {Column<Identity & {node: string}>[]} */
export const PROCESS_COLUMNS = [
    {title: "id", value: (p) => (p.module === null ? "(tasks)" : {text: text(p.id), href: linkTo(p), look: "id"})},
    {title: "module", look: "whole", value: (p) => text(p.module)},
    {title: "node", look: "wide whole", value: (p) => p.node},
];

/** @template {Identity & {node: string}} P @param {P} p */
export function keyOfProcess(p) {
    return JSON.stringify([p.node, p.capability, p.module, p.id]);
}

/** A table that is updated in place, so that rows keep the focus. @template T */
export class Table {
    /** @param {string} title @param {string} empty text for an empty table
     * @param {(item: T) => string} keyOf @param {Column<NoInfer<T>>[]} columns */
    constructor(title, empty, keyOf, columns) {
        this.keyOf = keyOf;
        this.columns = columns;
        this.empty = empty;
        /** @type {Map<string, HTMLElement>} */
        this.rows = new Map();
        this.body = element("tbody");
        this.note = element("p", {class: "quiet"});
        const heads = element("tr", {}, ...columns.map((c) => element("th", {scope: "col", class: c.look}, c.title)));
        this.scroll = element(
            "div",
            {class: "scroll", hidden: true},
            element("table", {}, element("thead", {}, heads), this.body),
        );
        this.node = card(title, this.scroll, this.note);
    }

    /** On a narrow screen, wraps each row into labelled values, so that no number is cut off. */
    stacked() {
        this.node.classList.add("stacked");
        return this;
    }

    /** @param {T} item */
    row(item) {
        const row =
            this.rows.get(this.keyOf(item)) ??
            element("tr", {}, ...this.columns.map((c) => element("td", {class: c.look, "data-title": c.title})));
        for (const [i, column] of this.columns.entries()) fill(row.children[i], column.value(item));
        return row;
    }

    /** @param {T[]} items */
    show(items, max = Infinity) {
        const focus = document.activeElement;
        const rows = new Map(items.slice(0, max).map((item) => [this.keyOf(item), this.row(item)]));
        for (const [key, row] of this.rows) if (!rows.has(key)) row.remove();
        let at = this.body.firstElementChild;
        for (const row of rows.values())
            if (row === at) at = at.nextElementSibling;
            else this.body.insertBefore(row, at);
        if (focus instanceof HTMLElement && this.body.contains(focus)) focus.focus({preventScroll: true});
        this.rows = rows;
        this.scroll.hidden = items.length === 0;
        setText(
            this.note,
            items.length > max ? `The first ${max} of ${items.length}.` : items.length > 0 ? "" : this.empty,
        );
    }
}

/** Buttons that move a table through pages, each of which has the cursor of the next. @template T */
export class Pager {
    /** The cursors of the visited pages; the last is that of the current one. @type {(Binary | undefined)[]} */
    cursors = [undefined];
    /** @type {Binary | undefined} */
    next;
    requests = 0; // so that the reply to a superseded request is ignored
    status = element("p", {class: "quiet", role: "status"});
    back = element("button", {click: () => this.turn(false)}, "Previous page");
    forward = element("button", {click: () => this.turn(true)}, "Next page");
    node = controls(this.back, this.forward, this.status);

    /** @param {(cursor: Binary | undefined) => Promise<{items: T[], next: Binary | null, note: string}>} read
     * @param {Table<T>} table */
    constructor(read, table) {
        this.read = read;
        this.table = table;
        table.scroll.before(this.node);
    }

    /** @param {Binary} [cursor] */
    begin(cursor) {
        this.cursors = [cursor];
        this.load();
    }

    /** @param {boolean} forward */
    turn(forward) {
        if (forward ? this.next === undefined : this.cursors.length === 1) return;
        if (forward) this.cursors.push(this.next);
        else this.cursors.pop();
        this.load();
    }

    async load() {
        const request = ++this.requests;
        this.next = undefined;
        const page = await this.read(this.cursors.at(-1)).catch(messageOf);
        if (request !== this.requests) return;
        const failed = typeof page === "string";
        this.next = failed ? undefined : (page.next ?? undefined);
        this.table.show(failed ? [] : page.items);
        if (failed) setText(this.table.note, "");
        setText(this.status, failed ? sentence(page) : `Page ${this.cursors.length}: ${page.note}, as of ${dated()}.`);
        this.status.className = failed ? "error" : "quiet";
        // With the attribute `disabled`, a button would lose the focus.
        this.back.ariaDisabled = String(this.cursors.length === 1);
        this.forward.ariaDisabled = String(this.next === undefined);
    }
}

/** A row of headline figures. */
export class Summary {
    node = element("dl", {class: "sums card"});
    /** @type {Map<string, HTMLElement>} */
    places = new Map();

    /** @param {Record<string, Cell>} sums */
    show(sums) {
        for (const [title, value] of Object.entries(sums)) {
            const place = this.places.get(title) ?? element("dd");
            if (!this.places.has(title)) this.node.append(element("div", {}, element("dt", {}, title), place));
            this.places.set(title, place);
            fill(place, value);
        }
    }
}

/** Replaces the options of a select element and preserves the selection.
 * @param {HTMLSelectElement} select @param {string[]} values @param {string} none the text of the value "" */
export function setOptions(select, values, none = "") {
    if (select.length === values.length && values.every((value, i) => value === select.options[i].value)) return;
    const chosen = select.value;
    select.replaceChildren(...values.map((value) => element("option", {value}, text(value) || none)));
    if (values.includes(chosen)) select.value = chosen;
}
