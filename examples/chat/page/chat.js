/* The page of the chat. The reply to each join has the room's people and newest lines, and events then update them.
 * Lines have consecutive numbers, so the page can tell which it has, and which it has missed while it was away.
 * outbox.js sends the user's messages. Users' text enters the page only as text nodes. */
import {$, connect, element, isFromProcess} from "./common.js";
import {Outbox} from "./outbox.js";
import {Presence} from "./phoenix.js";

const RETRY_MS = 3000;

const query = new URLSearchParams(location.search);
const me = query.get("name")?.trim();
const roomName = query.get("room")?.trim();
const times = new Intl.DateTimeFormat(undefined, {dateStyle: "medium", timeStyle: "short"});
const outbox = new Outbox(JSON.stringify(["chat", me, roomName]), $("outbox"), say);

let channel;
let isJoined = false;
let gapTimer;
let room = {owner: "", members: [], present: null}; // only a page that has joined knows who is present

/* ---- Rendering ---- */

function renderLine({number, at, from, text}) {
    const heading = element("p", "from", element("bdi", "", from), element("time", "", times.format(at)));
    const line = element("article", from === me ? "mine" : "", heading, element("p", "text", text));
    line.lastChild.dir = "auto";
    Object.assign(line.dataset, {number, at});
    return line;
}

function renderPerson(name, isOnline) {
    const roles = [name === room.owner && "owner", room.present && (isOnline ? "online" : "away")];
    const role = roles.filter(Boolean).join(", ");
    const item = element("li", isOnline ? "online" : "", element("bdi", "", name), element("small", "", role));
    if (me === room.owner && name !== me) {
        const remove = element("button", "plain", "Remove");
        remove.onclick = () => push("expel", name);
        item.append(remove);
    }
    return item;
}

function showStatus(state, text) {
    $("status").className = state;
    $("status").textContent = text;
    $("send").disabled = state === "excluded";
}

/** Applies a change to the room's people, and shows them. */
function showPeople(change) {
    room = {...room, ...change};
    const online = new Set(room.present);
    const names = [...new Set([...online, ...room.members])];
    $("people").replaceChildren(...names.map((name) => renderPerson(name, online.has(name))));
    $("invite").hidden = me !== room.owner;
    if (room.present) showStatus("online", `${online.size} online`);
}

const numberOf = (article) => Number(article?.dataset.number ?? 0);
const oldestNumber = () => numberOf($("lines").firstChild);

/** Inserts the lines that the page lacks, in order. The others stay as they are, so a reader keeps the place. */
function showLines(lines) {
    if (!isJoined) return; // a reply may follow an ejection
    for (const line of lines) {
        let previous = $("lines").lastChild;
        while (numberOf(previous) > line.number) previous = previous.previousSibling;
        if (!previous) $("lines").prepend(renderLine(line));
        else if (numberOf(previous) < line.number) previous.after(renderLine(line));
        if (line.from === me) outbox.remove(line.id);
    }
    $("earlier").hidden = oldestNumber() <= 1;
}

/** Whether the room's newest lines contradict the page's, because the room was deleted and numbers its lines anew. */
function isNewHistory(lines) {
    const last = $("lines").lastChild;
    const contradicts = ({number, at}) => number === numberOf(last) && String(at) !== last.dataset.at;
    return numberOf(last) > (lines.at(-1)?.number ?? 0) || lines.some(contradicts);
}

function showWelcome({lines, ...people}) {
    isJoined = true;
    $("notice").textContent = "";
    if (isNewHistory(lines)) $("lines").replaceChildren();
    showLines(lines);
    showPeople(people);
    fillGap();
    outbox.send();
}

function showExclusion(reason) {
    if ($("status").className === "excluded") return; // keeps the first reason
    isJoined = false;
    $("lines").replaceChildren();
    $("earlier").hidden = true;
    showPeople({owner: "", members: [], present: null});
    showStatus("excluded", "Not a member");
    $("notice").textContent = reason;
}

function showReconnecting(error) {
    if ($("status").className === "excluded") return;
    isJoined = false;
    showPeople({present: null});
    showStatus("waiting", "Reconnecting…");
    if (error?.message) $("notice").textContent = error.message;
}

/* ---- The room ---- */

function push(event, value) {
    const show = (text) => $("notice").replaceChildren(text);
    return channel
        .push(event, {value})
        .receive("ok", () => show(""))
        .receive("error", (error) => show(isFromProcess(error) ? error.reason : "The room has not confirmed that."))
        .receive("timeout", () => show("The room has not confirmed that."));
}

/** Adds the reply to a request for the lines before `article`. */
function showEarlier(article, {lines}) {
    showLines(lines);
    if (lines.length > 0) return;
    while (article.previousSibling) article.previousSibling.remove(); // the room keeps no lines that old
    $("earlier").hidden = true;
}

/** Loads the lines that are missing between those on the page, one request at a time. */
function fillGap() {
    clearTimeout(gapTimer);
    const followsGap = (each) => each.previousSibling && numberOf(each.previousSibling) < numberOf(each) - 1;
    const article = [...$("lines").children].findLast(followsGap);
    if (!article || !isJoined) return;
    gapTimer = setTimeout(fillGap, RETRY_MS);
    channel.push("earlier", {value: numberOf(article)}).receive("ok", (reply) => {
        showEarlier(article, reply);
        fillGap();
    });
}

/** The reply to a repeated message may be a line that is older than all on the page. */
function say(message) {
    if (!isJoined) return;
    return channel.push("say", message).receive("ok", (line) => {
        showLines([line]);
        if (line.number === oldestNumber()) fillGap();
    });
}

/** A key of presence is a user's name, with a "~" before a name such as "constructor". */
const nameOf = (key) => key.replace(/^~/, "");

/** A client repeats a join that is refused or lost. After an ejection it needs a new channel for that. */
function join(socket) {
    channel = socket.channel(`chat:Room:${roomName}`);
    channel.on("said", (line) => showLines([line]));
    const presence = new Presence(channel);
    presence.onSync(() => showPeople({present: presence.list(nameOf)}));
    channel.on("members", showPeople);
    channel.onError(showReconnecting);
    channel.onClose(() => {
        showExclusion("The owner has removed you from this room.");
        join(socket);
    });
    channel
        .join()
        .receive("ok", showWelcome)
        .receive("error", (error) => (isFromProcess(error) ? showExclusion(error.reason) : showReconnecting(error)))
        .receive("timeout", showReconnecting);
}

/* ---- Input ---- */

$("say").onsubmit = (event) => {
    event.preventDefault();
    const [input] = $("say").elements;
    if (input.value.trim()) outbox.add(input.value.trim());
    input.value = "";
    input.focus();
    $("notice").textContent = "";
    document.querySelector("main").scrollTop = 0; // the newest line, since the column is reversed
};

/** A repeated invitation changes nothing, so it needs no id. The name stays in the form until the room confirms it. */
$("invite").onsubmit = (event) => {
    event.preventDefault();
    const [input] = $("invite").elements;
    const typed = input.value;
    input.focus();
    push("invite", typed.trim()).receive("ok", () => {
        if (input.value === typed) input.value = "";
    });
};

$("earlier").onclick = () => {
    const oldest = $("lines").firstChild;
    push("earlier", numberOf(oldest)).receive("ok", (reply) => showEarlier(oldest, reply));
};
$("toggle").onclick = () => {
    $("panel").hidden = !$("panel").hidden;
    $("toggle").ariaExpanded = !$("panel").hidden;
};

if (me && roomName) {
    $("chat").hidden = false;
    $("room").textContent = document.title = roomName;
    showStatus("waiting", "Connecting…");
    connect(me, showReconnecting)
        .then(({socket}) => join(socket))
        .catch((error) => showStatus("excluded", `Cannot log in: ${error.message}`));
} else {
    $("login").hidden = false;
}
