/* Screen that explains a log message or an error (#explain/MESSAGE/WHY), using the embedded pages of docs/reference/. */
import {card, controls, element} from "./dom.js";
import {text} from "./values.js";

const UNEXPLAINED = "This message comes from a module, or from another version of Mesh.";

/** Returns the last cell of the message's table row. @param {string} manual @param {string} message */
function lookUp(manual, message) {
    const rows = manual
        .split("\n")
        .filter((line) => line.startsWith("| `"))
        .map((line) => line.slice(2, -2).split(" | "));
    const matches = rows.filter(([first]) => first.includes(`\`${message}\``));
    /* An error first appears in the table of what was handled. */
    return matches.at(message.startsWith("MESH_E") ? -1 : 0)?.at(-1);
}

/** Renders code spans, and reduces links to their text. @param {string} markdown */
function paragraph(markdown) {
    const pieces = markdown
        .replace(/^[a-z]/, (c) => c.toUpperCase())
        .replace(/\[([^\]]+)\]\([^)]+\)/g, "$1")
        .split("`");
    return element(
        "p",
        {class: "prose"},
        ...pieces.map((piece, i) => (i % 2 === 1 ? element("code", {}, piece) : piece)),
    );
}

export class Explanation {
    node = element("div");

    /** @param {Binary[]} args */
    constructor(args) {
        this.messages = args.map(text);
    }

    async refresh() {
        if (this.node.hasChildNodes()) return [];
        const response = await fetch("page/errors.md");
        if (!response.ok) throw new Error(`The manual cannot be loaded: status ${response.status}.`);
        const manual = await response.text();
        const cards = this.messages.flatMap((message) => {
            const meaning = lookUp(manual, message);
            return meaning ? [card(message, paragraph(meaning))] : [];
        });
        if (cards.length === 0) cards.push(card("Not in the manual", paragraph(UNEXPLAINED)));
        const back = element("button", {click: () => history.back()}, "Back");
        const source = element("a", {href: "page/errors.md"}, "All errors and log messages");
        this.node.replaceChildren(...cards, controls(back, element("p", {}, source)));
        return [];
    }
}
