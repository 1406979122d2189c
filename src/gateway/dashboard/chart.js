/* Time series chart. The pointer and the arrow keys select a point to show its value. */
import {element, setText, svg} from "./dom.js";
import {timestamp} from "./values.js";

const HEIGHT = 100;

export class Chart {
    /** Evenly spaced. An unknown value is NaN and leaves a gap. @type {{at: number, value: number}[]} */
    points = [];
    chosen = -1;
    area = svg("path", {class: "area"});
    line = svg("path", {class: "line"});
    cursor = svg("path", {class: "cursor"});
    reading = element("span", {class: "quiet"});
    begin = element("span");
    end = element("span");

    /** @param {string} title @param {(value: number) => string} format @param {string} look */
    constructor(title, format, look = "") {
        this.title = title;
        this.format = format;
        this.picture = svg(
            "svg",
            {preserveAspectRatio: "none", role: "img", tabindex: 0},
            this.area,
            this.line,
            this.cursor,
        );
        this.picture.onpointermove = (event) =>
            this.choose(Math.round((event.offsetX / this.picture.clientWidth) * (this.points.length - 1)));
        this.picture.onpointerleave = this.picture.onblur = () => this.choose(-1);
        this.picture.onkeydown = (event) => {
            if (event.key === "ArrowLeft") this.choose((this.chosen < 0 ? this.points.length : this.chosen) - 1);
            if (event.key === "ArrowRight") this.choose(this.chosen + 1);
        };
        const caption = element("figcaption", {}, element("h2", {}, title), this.reading);
        this.node = element(
            "figure",
            {class: `card ${look}`},
            caption,
            this.picture,
            element("p", {class: "quiet"}, this.begin, this.end),
        );
    }

    /** NaN if no value is known. */
    get peak() {
        const known = this.points.map((p) => p.value).filter(Number.isFinite);
        return known.length > 0 ? Math.max(...known) : NaN;
    }

    /** @param {{at: number, value: number}[]} points two or more */
    show(points) {
        this.points = points;
        const peak = this.peak || 1;
        let line = "";
        let area = "";
        for (const [x, {value}] of points.entries()) {
            if (Number.isNaN(value)) continue;
            const y = (HEIGHT * (1 - value / peak)).toFixed(1);
            const first = !Number.isFinite(points[x - 1]?.value);
            const last = !Number.isFinite(points[x + 1]?.value);
            line += first ? `M${x} ${y}h0` : `L${x} ${y}`;
            area += `${first ? `M${x} ${HEIGHT}` : ""}L${x} ${y}${last ? `V${HEIGHT}Z` : ""}`;
        }
        this.picture.setAttribute("viewBox", `0 0 ${points.length - 1} ${HEIGHT}`);
        this.line.setAttribute("d", line);
        this.area.setAttribute("d", area);
        setText(this.begin, timestamp(points[0].at));
        setText(this.end, timestamp(points[points.length - 1].at));
        this.choose(this.chosen);
    }

    /** @param {number} index of a point; any other number clears the selection */
    choose(index) {
        const point = this.points[index];
        this.chosen = point ? index : -1;
        this.cursor.setAttribute("d", point ? `M${index} 0V${HEIGHT}` : "");
        setText(
            this.reading,
            point ? `${this.format(point.value)} at ${timestamp(point.at)}` : `peak ${this.format(this.peak)}`,
        );
        this.picture.setAttribute("aria-label", `${this.title}: ${this.reading.textContent}`);
    }
}
