// The gateway's rows on Cloudflare's workerd, with a Durable Object for each process. It speaks as much of the Phoenix
// protocol as the rows use. A socket belongs to one object, so its address names the topic.
import { DurableObject } from "cloudflare:workers";

const text = "The quick brown fox jumps over the lazy dog, and back";
const json = { headers: { "Content-Type": "application/json" } };

export class Counter extends DurableObject {
  count = 0;

  add(n) {
    this.count += n;
    return this.count;
  }
}

export class Room extends DurableObject {
  sockets = new Set();
  count = 0;
  ticks = 1000000;

  fetch() {
    const [client, socket] = Object.values(new WebSocketPair());
    socket.accept();
    socket.addEventListener("message", ({ data }) => this.receive(socket, JSON.parse(data)));
    socket.addEventListener("close", () => this.sockets.delete(socket));
    return new Response(null, { status: 101, webSocket: client });
  }

  receive(socket, [join, ref, topic, event, payload]) {
    if (event === "phx_join") this.sockets.add(socket);
    const response = this.handle(topic, event, payload) ?? {};
    if (ref !== null) socket.send(JSON.stringify([join, ref, topic, "phx_reply", { status: "ok", response }]));
  }

  handle(topic, event, payload) {
    if (event === "add") {
      this.count += payload.add;
      return this.count;
    }
    if (event === "tick") this.broadcast(topic, "tick", { n: this.ticks++, text });
  }

  broadcast(topic, event, payload) {
    const message = JSON.stringify([null, null, topic, event, payload]);
    for (const socket of this.sockets) socket.send(message);
  }
}

// The output gate holds the broadcast and the reply until the row is committed.
export class SavedChat extends Room {
  constructor(ctx, env) {
    super(ctx, env);
    this.sql = ctx.storage.sql;
    this.sql.exec("CREATE TABLE IF NOT EXISTS history(n INTEGER PRIMARY KEY, text TEXT)");
    this.count = this.sql.exec("SELECT max(n) AS n FROM history").one().n ?? 0;
  }

  handle(topic, event, payload) {
    if (event === "history") return this.sql.exec("SELECT count(*) AS n FROM history WHERE text = ?", text).one().n;
    if (event !== "say") return;
    this.sql.exec("INSERT INTO history VALUES(?, ?)", ++this.count, payload.text);
    this.broadcast(topic, "said", { n: this.count, text: payload.text });
    return this.count;
  }
}

const ids = new Map(); // saves hashing the name for each request

function stub(env, module, name) {
  const key = `${module}:${name}`;
  if (!ids.has(key)) ids.set(key, env[module].idFromName(name));
  return env[module].get(ids.get(key));
}

export default {
  async fetch(request, env) {
    if (request.method === "POST") {
      const [module, name] = request.url.split("/").slice(-2);
      const { add } = await request.json();
      return new Response(`${await stub(env, module, name).add(add)}\n`, json);
    }
    const [, module, name] = new URL(request.url).searchParams.get("topic").split(":");
    return stub(env, module, name).fetch(request);
  },
};
