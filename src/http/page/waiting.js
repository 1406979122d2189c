/* Who waits for whom, as pictures: on the left the one whom all wait for, and arrows from those who do. Nodes break a
 * ring of calls within a moment, so most deadlocks are drawn from the log. */
import {askAll, gather} from "./ask.js";
import {card, element, svg} from "./build.js";
import {knotsOf} from "./graph.js";
import {fieldsOf, readLog} from "./log.js";
import {count, millis, moment, sum, text, typed} from "./values.js";

/** @import {Knot, Vertex} from "./graph.js" */

const SHOWN_MS = 100;
const MOST = {pictures: 10, broken: 3, waiters: 5, boxes: 40};
const BOX = {width: 210, height: 46, across: 270, down: 56, characters: 22};
// The log message of a deadlock; the second text comes from older nodes.
const BROKEN = ["deadlock detected", "handlers waited for each other in a ring of calls"];

/** @param {string} words @param {number} most */
function shorten(words, most) {
    return words.length > most ? `${words.slice(0, most - 1)}…` : words;
}

/** @param {Vertex} vertex @param {number} x @param {number} y @param {string} look */
function box({name, module, href, since}, x, y, look) {
    const detail = [shorten(module, BOX.characters - 6), since && `waits ${millis(since)}`].filter(Boolean).join(" · ");
    return svg(
        href ? "a" : "g",
        {href, class: look, transform: `translate(${x} ${y})`},
        svg("title", {}, `${module} ${name}`),
        svg("rect", {width: BOX.width, height: BOX.height, rx: 7}),
        svg("text", {x: 12, y: 20}, shorten(name, BOX.characters)),
        svg("text", {x: 12, y: 36, class: "detail"}, detail),
    );
}

/** From the box at x, y to the one in the column before it.
 * @param {number} x @param {number} y @param {number} toY @param {string} look */
function arrow(x, y, toY, look) {
    const gap = BOX.across - BOX.width;
    const curve = `c${-gap / 2} 0 ${-gap / 2} ${toY - y} ${10 - gap} ${toY - y}`;
    return svg("path", {class: look, d: `M${x} ${y + BOX.height / 2}${curve}h-8m6 -5l-6 5l6 5`});
}

/** A ring is the top row, and an arrow above it closes it. @param {Knot} knot */
function draw({end, ring}) {
    const picture = svg("svg", {class: "waits"});
    const top = ring.size > 0 ? 26 : 2;
    let [y, width, boxes] = [top, 0, 0];
    /** @param {Vertex} vertex @param {number} x */
    const place = (vertex, x) => {
        const ownY = y;
        const waiters = vertex.waiters
            .filter((w) => w !== end)
            .sort((a, b) => +ring.has(b) - +ring.has(a) || b.waiters.length - a.waiters.length);
        const shown = waiters.slice(0, ++boxes < MOST.boxes ? MOST.waiters : 0);
        if (shown.length < waiters.length)
            shown.push({key: "", name: `${count(waiters.length - shown.length)} more`, module: "", waiters: []});
        picture.append(box(vertex, x, y, ring.has(vertex) ? "error" : vertex === end ? "warn" : ""));
        if (vertex === end.on)
            picture.append(
                svg("path", {class: "error", d: `M${BOX.width / 2} ${top}V4h${x}V${top - 2}m-5 -6l5 6l5 -6`}),
            );
        width = Math.max(width, x + BOX.width + 2);
        for (const [i, waiter] of shown.entries()) {
            if (i > 0) y += BOX.down;
            picture.append(arrow(x + BOX.across, y, ownY, ring.has(waiter) ? "error" : ""));
            place(waiter, x + BOX.across);
        }
    };
    place(end, 2);
    picture.setAttribute("width", String(width));
    picture.setAttribute("height", String(y + BOX.height + 2));
    return element("div", {class: "scroll"}, picture);
}

/** @param {Knot} knot @param {string} title @param {string} note */
function figure(knot, title, note) {
    return card(title, element("p", {class: "quiet"}, note), draw(knot));
}

/** @param {Knot} knot */
function present(knot) {
    const {end, ring, size} = knot;
    if (ring.size > 0) return figure(knot, `Deadlock of ${ring.size} processes`, "Each waits for the next.");
    const note = end.why ? `It has waited ${millis(end.since)} for ${end.why}.` : "It is at work, or owes an answer.";
    return figure(
        knot,
        `${end.module} ${shorten(end.name, 80)} holds up ${count(size - 1)} ${size === 2 ? "other" : "others"}`,
        note,
    );
}

/** The log has a ring as "Module id -> Module id". @param {Line[]} lines the newest first */
function presentBroken(lines) {
    return lines
        .filter((line) => BROKEN.includes(text(line.message)))
        .slice(0, MOST.broken)
        .flatMap((line) => {
            const members = (fieldsOf(line).get("ring") ?? "")
                .split(" -> ")
                .map((member) => member.split(/ (.*)/).map(typed));
            const waits = members.map(([module, id = ""], i) => {
                const [on_module, on_id = ""] = members[(i + 1) % members.length];
                return {module, id, on: "call", on_module, on_id, since_ms: 0};
            });
            return knotsOf(waits).map((knot) =>
                figure(
                    knot,
                    `Deadlock, broken at ${moment(line.at_ms)}`,
                    "One of these calls got MESH_ECYCLE, and the others went on.",
                ),
            );
        });
}

export class Waiting {
    node = element("div");

    async refresh() {
        const [answers, log] = await Promise.all([askAll("waits"), readLog()]);
        const knots = knotsOf(gather(answers, (value) => value.waits).filter((wait) => wait.since_ms >= SHOWN_MS));
        const untold = sum(answers.map(({value}) => (value ? value.count - value.waits.length : 0)));
        const notes = [
            knots.length === 0
                ? `No process has been waiting for ${SHOWN_MS} ms or more.`
                : "An arrow points from a caller to the process that it waits for.",
            knots.length > MOST.pictures ? `${count(knots.length - MOST.pictures)} smaller chains are not shown.` : "",
            untold > 0 ? `The ${count(untold)} shortest waits are not counted.` : "",
        ];
        this.replace(
            element("p", {class: "quiet"}, notes.join(" ")),
            ...knots.slice(0, MOST.pictures).map(present),
            ...presentBroken(log.lines),
        );
        return answers;
    }

    /** Keeps the focus, and how far each picture is scrolled. @param {Element[]} children */
    replace(...children) {
        const focus = document.activeElement?.getAttribute("href");
        const scrolled = Array.from(this.node.querySelectorAll(".scroll"), (picture) => picture.scrollLeft);
        this.node.replaceChildren(...children);
        for (const [i, picture] of this.node.querySelectorAll(".scroll").entries())
            picture.scrollLeft = scrolled[i] ?? 0;
        [...this.node.querySelectorAll("a")]
            .find((link) => link.getAttribute("href") === focus)
            ?.focus({preventScroll: true});
    }
}
