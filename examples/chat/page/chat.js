/* The page of the chat. The reply to each join replaces all that it shows, and events then update it, so a lost
 * connection needs no further handling. Users' text enters the page only as text nodes. */
import {$, connect, element} from "./common.js";
import {Presence} from "./phoenix.js";

const query = new URLSearchParams(location.search);
const me = query.get("name")?.trim();
const roomName = query.get("room")?.trim();
const times = new Intl.DateTimeFormat(undefined, {timeStyle: "short"});

let channel;
let room = {owner: "", members: [], present: []};

/* ---- Rendering ---- */

function renderLine({number, at, from, text}) {
    const heading = element("p", "from", element("bdi", "", from), element("time", "", times.format(at)));
    const line = element("article", from === me ? "mine" : "", heading, element("p", "text", text));
    line.lastChild.dir = "auto";
    line.dataset.number = number;
    return line;
}

function renderPerson(name, isOnline) {
    const role = [name === room.owner && "owner", isOnline ? "online" : "away"].filter(Boolean).join(", ");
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
    $("send").disabled = state !== "online";
}

/** Applies a change to the room's people, and shows them. */
function showPeople(change) {
    room = {...room, ...change};
    const online = new Set(room.present);
    const names = [...new Set([...online, ...room.members])];
    $("people").replaceChildren(...names.map((name) => renderPerson(name, online.has(name))));
    $("invite").hidden = me !== room.owner;
    showStatus("online", `${online.size} online`);
}

const oldestNumber = () => Number($("lines").firstChild?.dataset.number ?? 1);

function showWelcome({lines, ...people}) {
    $("notice").textContent = "";
    $("lines").replaceChildren(...lines.map(renderLine));
    $("earlier").hidden = oldestNumber() === 1;
    showPeople(people);
}

function showEarlier({lines}) {
    for (const line of lines) if (line.number === oldestNumber() - 1) $("lines").prepend(renderLine(line));
    $("earlier").hidden = lines.length === 0 || oldestNumber() === 1;
}

function showExclusion(reason) {
    showWelcome({lines: [], owner: "", members: [], present: []});
    showStatus("excluded", "Not a member");
    $("notice").textContent = reason;
}

function showReconnecting(error) {
    if ($("status").className !== "excluded") showStatus("waiting", "Reconnecting…");
    if (error?.message) $("notice").textContent = error.message;
}

/* ---- The room ---- */

/** The room's reasons are sentences. Those of the gateway, such as MESH_ETIMEOUT, come with a `message`. */
const isFromRoom = (error) => !("message" in error);

function push(event, value) {
    const show = (text) => $("notice").replaceChildren(text);
    return channel
        .push(event, {value})
        .receive("ok", () => show(""))
        .receive("error", (error) => show(isFromRoom(error) ? error.reason : "The room has not confirmed that."))
        .receive("timeout", () => show("The room has not confirmed that."));
}

/** A key of presence is a user's name, with a "~" before a name such as "constructor". */
const nameOf = (key) => key.replace(/^~/, "");

function join(socket) {
    channel = socket.channel(`chat:Room:${roomName}`);
    channel.on("said", (line) => $("lines").append(renderLine(line)));
    const presence = new Presence(channel);
    presence.onSync(() => showPeople({present: presence.list(nameOf)}));
    channel.on("members", showPeople);
    channel.onError(showReconnecting);
    channel.onClose(() => showExclusion("The owner has removed you from this room."));
    channel
        .join()
        .receive("ok", showWelcome)
        .receive("error", (error) => (isFromRoom(error) ? showExclusion(error.reason) : showReconnecting(error)))
        .receive("timeout", showReconnecting);
}

/* ---- Input ---- */

/** Sends a form's text to a method. The text returns to the form if the room does not confirm it. */
function sendOnSubmit(method) {
    const [input] = $(method).elements;
    $(method).onsubmit = (event) => {
        event.preventDefault();
        const text = input.value.trim();
        const restore = () => {
            input.value ||= text;
        };
        input.value = "";
        input.focus();
        if (text) push(method, text).receive("error", restore).receive("timeout", restore);
        document.querySelector("main").scrollTop = 0; // the newest line, since the column is reversed
    };
}

sendOnSubmit("say");
sendOnSubmit("invite");
$("earlier").onclick = () => push("earlier", oldestNumber()).receive("ok", showEarlier);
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
