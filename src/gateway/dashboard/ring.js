/* Ring screen: the owner of each shard of a capability, hand-offs in progress, and the effect of removing a node. */
import {gather, queryAll, queryOne} from "./api.js";
import {bar, card, controls, element, field, pair, setOptions, setText, svg, Table} from "./dom.js";
import {bytesOf, count, NONE, text} from "./values.js";

/** Returns well-separated colours for any number of nodes. @param {number} index */
function colourOf(index) {
    return `oklch(${68 + (index % 3) * 5}% 0.13 ${Math.round(255 + index * 137.508) % 360})`;
}

/** @param {Move} move */
function keyOfMove(move) {
    return JSON.stringify([move.capability, move.from, move.to]);
}

export class Ring {
    /** The name of the owner of each shard. @type {string[]} */
    owners = [];
    across = 1;
    capability = element("select");
    leaver = element("select");
    shard = element("input", {type: "number", min: 0, value: 0, input: () => this.nameOwner()});
    owner = element("output");
    status = element("p", {class: "quiet"});
    map = svg("svg", {
        class: "shards",
        role: "img",
        "aria-label": "A square for each shard, in the colour of its node",
    });
    /** @type {Table<{name: string, colour: string, owned: number, share: number, after?: number, gains?: number}>} */
    shares = new Table("Nodes", "No node has a capability.", (n) => n.name, [
        {title: "node", look: "whole", value: (n) => ({text: n.name, look: "mark", colour: n.colour})},
        {title: "shards", look: "number", value: (n) => count(n.owned)},
        {title: "share", look: "number wide", value: (n) => bar(`${(100 * n.share).toFixed(1)} %`, n.share)},
        {title: "would get", look: "number", value: (n) => (n.gains ? `+${count(n.gains)}` : NONE)},
        {title: "would hold", look: "number", value: (n) => count(n.after)},
    ]).stacked();
    moves = new Table("Moving now", "No shard is moving.", keyOfMove, [
        {title: "capability", value: (m) => text(m.capability)},
        {title: "from", value: (m) => text(m.from) || "nobody"},
        {title: "to", value: (m) => text(m.to) || "unknown"},
        {title: "shards", look: "number", value: (m) => count(m.shards)},
    ]).stacked();

    /** @param {Binary[]} _args @param {() => void} refreshNow refreshes the screen immediately */
    constructor(_args, refreshNow) {
        this.capability.onchange = this.leaver.onchange = refreshNow;
        this.map.onpointermove = (event) => {
            if (document.activeElement === this.shard) return; // the user is typing a number
            const side = this.map.clientWidth / this.across;
            this.shard.valueAsNumber =
                Math.floor(event.offsetY / side) * this.across + Math.floor(event.offsetX / side);
            this.nameOwner();
        };
        const inputs = controls(
            field("Capability", this.capability),
            field("If this node left", this.leaver),
            field("Shard number", this.shard),
            this.owner,
        );
        this.node = element("div", {}, inputs, card("Shards", this.status, this.map), pair(this.shares, this.moves));
    }

    async refresh() {
        const [capabilities, moves] = await Promise.all([queryOne("capabilities"), queryAll("moves")]);
        setOptions(
            this.capability,
            capabilities.map((c) => String(c.name)),
        );
        this.moves.show(gather(moves, (list) => list)); // both nodes report a move; the key merges them
        if (this.capability.value === "") this.showNoRing();
        else await this.showRing(this.capability.value);
        return moves;
    }

    showNoRing() {
        this.owners = [];
        this.map.replaceChildren();
        this.shares.show([]);
        setOptions(this.leaver, [""], "none");
        setText(this.status, "");
        this.nameOwner();
    }

    /** @param {string} capability */
    async showRing(capability) {
        const ring = await queryOne("ring", capability);
        const names = ring.nodes.map((n) => text(n.name));
        setOptions(this.leaver, names.length > 1 ? ["", ...names] : [""], "none");
        const leaver = this.leaver.value;
        const then = leaver ? await queryOne("leave", capability, leaver) : undefined;
        if (capability !== this.capability.value || leaver !== this.leaver.value) return;
        this.draw(ring, names, leaver);
        setText(
            this.status,
            `${count(ring.shards)} shards, placed by the strategy ${text(ring.strategy)}.` +
                (ring.disagree ? " The nodes disagree about this." : "") +
                (then ? ` Without ${leaver}, whose shards are highlighted, ${count(then.moved)} would move.` : ""),
        );
        this.shares.show(
            ring.nodes.map(({name, owned}, i) => ({
                ...then?.nodes.find((n) => n.name === name),
                name: names[i],
                colour: colourOf(i),
                owned,
                share: owned / ring.shards,
            })),
        );
    }

    /** One path for each node. @param {NodeQueries["ring"]} ring @param {string[]} names @param {string} leaver */
    draw(ring, names, leaver) {
        const indexes = new DataView(bytesOf(ring.owners).buffer);
        const squares = names.map(() => "");
        this.across = Math.max(32, Math.ceil(Math.sqrt(ring.shards * 4)));
        this.owners = [];
        for (let shard = 0; shard < ring.shards; shard++) {
            const index = indexes.getUint16(2 * shard);
            squares[index] += `M${shard % this.across} ${Math.floor(shard / this.across)}h.85v.85h-.85z`;
            this.owners.push(names[index]);
        }
        this.map.setAttribute("viewBox", `0 0 ${this.across} ${Math.ceil(ring.shards / this.across)}`);
        this.map.replaceChildren(
            ...squares.map((d, i) =>
                svg("path", {d, fill: colourOf(i), opacity: leaver && leaver !== names[i] ? 0.25 : 1}),
            ),
        );
        this.nameOwner();
    }

    nameOwner() {
        const owner = this.owners[this.shard.valueAsNumber];
        const range = this.owners.length > 0 ? `expected 0 to ${this.owners.length - 1}` : "";
        setText(this.owner, owner ? `belongs to ${owner}` : range);
    }
}
