/* Helpers for the tests of pages in Chromium. */

/** Waits until an element with exactly this text, or with a match of this pattern, is visible. */
export const sees = (page, text) => page.getByText(text, {exact: true}).filter({visible: true}).first().waitFor();

/** Routes the sockets that a page opens from now on through a link, whose faults the test controls. */
export async function interceptSockets(page) {
    const ends = [];
    let isCut = false;
    let isDeaf = false;
    await page.routeWebSocket(/\/socket\//, (client) => {
        if (isCut) return client.close({code: 4000});
        const server = client.connectToServer();
        server.onMessage((message) => isDeaf || client.send(message));
        ends.push(client, server);
    });
    return {
        /** Drops the node's messages, and still delivers those of the page. */
        deafen() {
            isDeaf = true;
        },
        /** Closes the sockets, and refuses new ones. */
        async cut() {
            isCut = true;
            await Promise.all(ends.splice(0).map((end) => end.close({code: 4000})));
        },
        restore() {
            isCut = isDeaf = false;
        },
    };
}

/** Runs in a page. Returns the visible texts whose contrast is under the 4.5 that WCAG asks for. */
export function findFaintTexts() {
    const pixel = new OffscreenCanvas(1, 1).getContext("2d", {willReadFrequently: true});
    const linear = (byte) => (byte <= 10 ? byte / 255 / 12.92 : ((byte / 255 + 0.055) / 1.055) ** 2.4);
    const paintAndMeasure = (fillStyle, globalAlpha = 1) => {
        Object.assign(pixel, {fillStyle, globalAlpha}).fillRect(0, 0, 1, 1);
        const [red, green, blue] = [...pixel.getImageData(0, 0, 1, 1).data].map(linear);
        return 0.2126 * red + 0.7152 * green + 0.0722 * blue + 0.05;
    };
    const paintBackground = (node) => {
        if (!node) return paintAndMeasure(matchMedia("(prefers-color-scheme: dark)").matches ? "#121212" : "#fff");
        paintBackground(node.parentElement);
        return paintAndMeasure(getComputedStyle(node).backgroundColor);
    };
    const isFaint = (node) => {
        const {color, opacity} = getComputedStyle(node);
        const ratio = paintBackground(node) / paintAndMeasure(color, Number(opacity));
        return Math.max(ratio, 1 / ratio) < 4.5;
    };
    const hasText = (node) => [...node.childNodes].some((child) => child instanceof Text && child.data.trim());
    const texts = [...document.querySelectorAll("body :not(:disabled)")].filter(hasText);
    return texts.filter((node) => node.checkVisibility() && isFaint(node)).map((node) => node.textContent);
}
