/* Waiting screen: draws the wait-for graph, with the blocking process on the left and arrows from its callers. Nodes
 * break a deadlock quickly, so most deadlocks are drawn from the log. */
import {gather, queryAll} from "./api.js";
import {card, element, svg} from "./dom.js";
import {componentsOf} from "./graph.js";
import {fieldsOf, readLog} from "./log.js";
import {count, millis, sum, text, timestamp, typed} from "./values.js";

/** @import {Component, Vertex} from "./graph.js" */

const SHOWN_MS = 100;
const LIMITS = {pictures: 10, broken: 3, waiters: 5, boxes: 40};
const BOX = {width: 210, height: 46, across: 270, down: 56, characters: 22};
const DEADLOCK_MESSAGE = "deadlock detected"; // as it is logged

/** @param {string} words @param {number} max */
function shorten(words, max) {
    return words.length > max ? `${words.slice(0, max - 1)}…` : words;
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

/** Draws an arrow from the box at x, y to a box in the previous column.
 * @param {number} x @param {number} y @param {number} toY @param {string} look */
function arrow(x, y, toY, look) {
    const gap = BOX.across - BOX.width;
    const curve = `c${-gap / 2} 0 ${-gap / 2} ${toY - y} ${10 - gap} ${toY - y}`;
    return svg("path", {class: look, d: `M${x} ${y + BOX.height / 2}${curve}h-8m6 -5l-6 5l6 5`});
}

/** A cycle forms the top row, closed by an arrow above it. @param {Component} component */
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
        const shown = waiters.slice(0, ++boxes < LIMITS.boxes ? LIMITS.waiters : 0);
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

/** @param {Component} component @param {string} title @param {string} note */
function figure(component, title, note) {
    return card(title, element("p", {class: "quiet"}, note), draw(component));
}

/** @param {Component} component */
function present(component) {
    const {end, ring, size} = component;
    if (ring.size > 0) return figure(component, `Deadlock of ${ring.size} processes`, "Each waits for the next.");
    const note = end.why
        ? `It has waited ${millis(end.since)} for ${end.why}.`
        : "It is running, or has deferred a reply.";
    return figure(
        component,
        `${end.module} ${shorten(end.name, 80)} holds up ${count(size - 1)} ${size === 2 ? "other" : "others"}`,
        note,
    );
}

/** The log shows a cycle as "Module id -> Module id". @param {Line[]} lines newest first */
function presentLoggedDeadlocks(lines) {
    return lines
        .filter((line) => text(line.message) === DEADLOCK_MESSAGE)
        .slice(0, LIMITS.broken)
        .flatMap((line) => {
            const members = (fieldsOf(line).get("ring") ?? "")
                .split(" -> ")
                .map((member) => member.split(/ (.*)/).map(typed));
            const waits = members.map(([module, id = ""], i) => {
                const [on_module, on_id = ""] = members[(i + 1) % members.length];
                return {module, id, on: "call", on_module, on_id, since_ms: 0};
            });
            return componentsOf(waits).map((component) =>
                figure(
                    component,
                    `Deadlock, broken at ${timestamp(line.at_ms)}`,
                    "One of these calls got MESH_ECYCLE, and the others continued.",
                ),
            );
        });
}

export class Waiting {
    node = element("div");

    async refresh() {
        const [answers, log] = await Promise.all([queryAll("waits"), readLog()]);
        const components = componentsOf(
            gather(answers, (value) => value.waits).filter((wait) => wait.since_ms >= SHOWN_MS),
        );
        const omitted = sum(answers.map(({value}) => (value ? value.count - value.waits.length : 0)));
        const notes = [
            components.length === 0
                ? `No process has been waiting for ${SHOWN_MS} ms or more.`
                : "An arrow points from a caller to the process that it waits for.",
            components.length > LIMITS.pictures
                ? `${count(components.length - LIMITS.pictures)} smaller chains are not shown.`
                : "",
            omitted > 0 ? `The ${count(omitted)} shortest waits are not counted.` : "",
        ];
        this.replace(
            element("p", {class: "quiet"}, notes.join(" ")),
            ...components.slice(0, LIMITS.pictures).map(present),
            ...presentLoggedDeadlocks(log.lines),
        );
        return answers;
    }

    /** Preserves the focus and the scroll position of each graph. @param {Element[]} children */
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
