/* The messages that the user has typed, and that the process has not confirmed.
 *
 * A push without a reply may or may not have arrived. So each message has an id, and is sent until it is confirmed; the
 * process ignores an id that it knows. Only the oldest is sent, so that no message overtakes one that was lost.
 * sessionStorage keeps the messages across a reload of the tab. */
import {element, isFromProcess} from "./common.js";

const RESEND_MS = 3000;

export class Outbox {
    /** `key` names the user and the process. `push({id, text})` sends a message, or returns nothing while it cannot. */
    constructor(key, container, push) {
        Object.assign(this, {key, container, push});
        this.store(JSON.parse(sessionStorage.getItem(key)) ?? []);
    }

    add(text) {
        const id = crypto.getRandomValues(new Uint32Array(4)).join("-"); // randomUUID would need HTTPS
        this.update([...this.messages, {id, text: text.toWellFormed()}]);
    }

    remove(id) {
        this.update(this.messages.filter((message) => message.id !== id));
    }

    /** A refused message is not sent again, but stays visible until the user discards it. */
    refuse(id, refusal) {
        this.update(this.messages.map((message) => (message.id === id ? {...message, refusal} : message)));
    }

    /** Sends the oldest message, and repeats that until it is confirmed or refused. Call it after each join. */
    send() {
        clearTimeout(this.timer);
        if (!this.oldest()) return;
        const {id, text} = this.oldest();
        this.timer = setTimeout(() => this.send(), RESEND_MS);
        this.push({id, text})
            ?.receive("ok", () => this.remove(id))
            .receive("error", (error) => isFromProcess(error) && this.refuse(id, error.reason));
    }

    oldest() {
        return this.messages.find((message) => !message.refusal);
    }

    update(messages) {
        const before = this.oldest();
        this.store(messages);
        if (this.oldest() !== before) this.send();
    }

    store(messages) {
        this.messages = messages;
        this.container.replaceChildren(...messages.map((message) => this.render(message)));
        sessionStorage.setItem(this.key, JSON.stringify(messages));
    }

    render({id, text, refusal}) {
        const state = element(
            "p",
            refusal ? "state refused" : "state",
            refusal ? `Not sent. ${refusal}` : "Not confirmed yet",
        );
        const article = element("article", "mine", Object.assign(element("p", "text", text), {dir: "auto"}), state);
        const discard = Object.assign(element("button", "plain", "Discard"), {onclick: () => this.remove(id)});
        if (refusal) article.append(discard);
        return article;
    }
}
