// A server of Node.js on an inherited socket. It appends each request to the file $ARRIVALS, and answers with three
// events that name the path. It closes idle connections after a second, and stops gracefully on SIGTERM.
//
//     server.mjs http|https|http2 DESCRIPTOR FOLDER
import fs from "node:fs";
import http from "node:http";
import http2 from "node:http2";
import https from "node:https";
import {setTimeout as delay} from "node:timers/promises";

const [protocol, descriptor, folder] = process.argv.slice(2);
const tls = {cert: fs.readFileSync(`${folder}/cert.pem`), key: fs.readFileSync(`${folder}/key.pem`)};

function answer(request, response) {
    const version = request.headers["x-version"] ?? request.httpVersion; // nginx passes on that of its client
    fs.appendFileSync(process.env.ARRIVALS, `${request.url} ${version.replace("HTTP/", "")}\n`);
    request.resume().on("end", async () => {
        response.writeHead(200, {"content-type": "text/event-stream"});
        for (let i = 0; i < 3; i++) {
            response.write(`data: ${request.url}\n\n`);
            await delay(30);
        }
        response.end();
    });
}

const create = {http: http.createServer, https: https.createServer, http2: http2.createSecureServer}[protocol];
const server = create(tls, answer);
const sessions = new Set();
server.keepAliveTimeout = 1000;
server.on("session", (session) => {
    sessions.add(session);
    session.on("close", () => sessions.delete(session));
    session.setTimeout(1000, () => session.close());
});
process.on("SIGTERM", () => {
    server.close();
    server.closeIdleConnections?.();
    for (const session of sessions) session.close();
});
server.listen({fd: Number(descriptor)}, () => console.log("running"));
