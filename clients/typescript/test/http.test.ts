import { execFile } from "node:child_process";
import { once } from "node:events";
import { createServer as createHttpServer, type ServerResponse } from "node:http";
import { createServer, type AddressInfo, type Server, type Socket } from "node:net";
import { setImmediate } from "node:timers/promises";
import { createServer as createTlsServer, type TLSSocket } from "node:tls";
import { promisify } from "node:util";
import { Client, type ClientOptions } from "@kvstore/client";
import { expect, onTestFinished, test } from "vitest";
import { createCertificate } from "./certificate.js";
import { listen } from "./fake-node.js";
import { isFullSize, range, seeded } from "./seeded.js";

const options = { timeoutMs: 120_000, attemptTimeoutMs: 120_000, logger: { warn: () => undefined } };
const entryHead = 'HTTP/1.1 200 OK\r\nETag: "7"\r\nKvStore-Version: 1\r\n';
const entry = (value: string, headers = "") => `${entryHead}${headers}Content-Length: ${value.length}\r\n\r\n${value}`;

type Answer = string | ((socket: Socket) => unknown);

/** A server that answers each request with the next of the given bytes, whether they are valid HTTP or not. */
class RawServer {
  readonly sockets: Socket[] = [];
  readonly requests: string[] = [];
  port = 0;

  static async start(answers: Answer[], server: Server = createServer({ noDelay: true }), event = "connection") {
    const raw = new RawServer();
    server.on(event, (socket: Socket) => {
      raw.sockets.push(socket);
      // The client resets a connection on which it has received a malformed response.
      socket.on("error", () => socket.destroy()).on("data", request => {
        const answer = answers[raw.requests.push(request.toString()) - 1];
        void (typeof answer === "string" ? socket.write(answer, "latin1") : answer(socket));
      });
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => void server.close());
    raw.port = (server.address() as AddressInfo).port;
    return raw;
  }

  connect(origin = "http://127.0.0.1", more: ClientOptions = {}): Client {
    const kv = new Client(`${origin}:${this.port}`, { ...options, ...more });
    onTestFinished(() => kv.close());
    return kv;
  }
}

test.for(range(isFullSize ? 500 : 12))("a response is read in any framing and any pieces (seed %i)", async seed => {
  const random = seeded(seed);
  const parts = range(1 + random(5)).map(() => range(1 + random(40)).map(() => "\r\n0\xffa"[random(5)]).join(""));
  const value = parts.join("");
  const chunks = parts.map(part => `${part.length.toString(16)}${["", ";a=b"][random(2)]}\r\n${part}\r\n`).join("");
  const framing = seed % 3;
  const response = ["", "HTTP/1.1 103 Early Hints\r\nLink: </>\r\n\r\n"][random(2)] + [
    entry(value, "x-empty:\r\netag:\t\"8\" \r\n"),
    `${entryHead}transfer-encoding: Chunked\r\n\r\n${chunks}0\r\n${["", "Trailer: 1\r\n"][random(2)]}\r\n`,
    `${entryHead}\r\n${value}`,
  ][framing];
  const pieceMax = [1, 7, 1000][random(3)];
  const server = await RawServer.start([async socket => {
    for (let at = 0; at < response.length; await setImmediate())
      socket.write(response.slice(at, at += 1 + random(pieceMax)), "latin1");
    if (framing === 2) socket.end();
  }, entry("next")]);

  const kv = server.connect();
  expect(await kv.get("a")).toMatchObject({ modRevision: 7n, value: new Uint8Array(Buffer.from(value, "latin1")) });
  expect([(await kv.get("b"))?.text, server.sockets.length]).toEqual(["next", framing === 2 ? 2 : 1]);
});

test.for<[string, Answer]>([
  ["another protocol", "SSH-2.0"],
  ["two lengths", entry("wrong", "Content-Length: 4\r\n")],
  ["a negative length", `${entryHead}Content-Length: -5\r\n\r\nwrong`],
  ["a length and chunks", entry("0\r\n\r\n", "Transfer-Encoding: chunked\r\n")],
  ["an unknown encoding", `${entryHead}Transfer-Encoding: gzip\r\n\r\n0\r\n\r\n`],
  ["a space before a colon", entry("wrong", "Transfer-Encoding : chunked\r\n")],
  ["a header without a colon", entry("wrong", "broken\r\n")],
  ["an invalid chunk size", `${entryHead}Transfer-Encoding: chunked\r\n\r\n5x\r\nwrong\r\n0\r\n\r\n`],
  ["an overlong chunk", `${entryHead}Transfer-Encoding: chunked\r\n\r\n4\r\nwrong\r\n0\r\n\r\n`],
  ["endless headers", entryHead + "a: b\r\n".repeat(20_000)],
  ["a truncated body", socket => socket.end(entry("wrong").slice(0, -1))],
  ["no last chunk", socket => socket.end(`${entryHead}Transfer-Encoding: chunked\r\n\r\n5\r\nwrong\r\n`)],
])("a response with %s is no result", async ([, malformed]) => {
  const server = await RawServer.start([malformed, entry("right")]);
  expect([(await server.connect().get("key"))?.text, server.sockets.length]).toEqual(["right", 2]);
});

test.for([
  ["Connection: close", entry("first", "Connection: Close\r\n")],
  ["HTTP/1.0", entry("first").replace("1.1", "1.0")],
  ["a short Keep-Alive", entry("first", "Keep-Alive: timeout=1\r\n")],
  ["surplus bytes", entry("first") + entry("stale")],
])("a connection is not reused after %s", async ([, first]) => {
  const server = await RawServer.start([first, entry("second")]);
  const kv = server.connect();
  const texts = [(await kv.get("a"))?.text, (await kv.get("b"))?.text];
  expect([texts, server.sockets.length]).toEqual([["first", "second"], 2]);
});

test("a response on an idle connection closes it", async () => {
  const server = await RawServer.start([entry("first"), entry("second")]);
  const kv = server.connect();
  await kv.get("a");
  server.sockets[0].write(entry("stale"));
  await once(server.sockets[0], "close");
  expect((await kv.get("b"))?.text).toBe("second");
});

test("TLS names the host, and sends nothing to a server whose certificate is not for it", async () => {
  const { pem, file } = createCertificate("DNS:localhost");
  const server = await RawServer.start([entry("value")], createTlsServer({ cert: pem, key: pem }), "secureConnection");
  const untrusted = { code: "UNTRUSTED_CERTIFICATE" };
  await expect(server.connect("https://127.0.0.1", { authorityFile: file }).get("a")).rejects.toMatchObject(untrusted);
  await expect(server.connect("https://localhost").get("a")).rejects.toMatchObject(untrusted);

  expect((await server.connect("https://localhost", { authorityFile: file }).get("a"))?.text).toBe("value");
  expect(server.requests).toEqual([expect.stringContaining(`\r\nHost: localhost:${server.port}\r\n`)]);
  expect(server.sockets.at(-1) as TLSSocket).toMatchObject({ servername: "localhost" });
});

test("the proxy of the environment gets no requests", async () => {
  const [proxy, server] = [await RawServer.start([]), await RawServer.start([entry("direct")])];
  const url = `http://127.0.0.1:${proxy.port}`;
  const env = { ...process.env, NODE_USE_ENV_PROXY: "1", HTTP_PROXY: url, http_proxy: url, NO_PROXY: "", no_proxy: "" };
  const { stdout } = await promisify(execFile)(process.execPath, ["--eval", `
    new (require("@kvstore/client").Client)("http://127.0.0.1:${server.port}", { attemptTimeoutMs: 60_000 })
      .get("a").then(entry => process.stdout.write(entry.text));`,
  ], { cwd: import.meta.dirname, env });
  expect([stdout, proxy.sockets]).toEqual(["direct", []]);
});

test("an option cannot add headers to a request", async () => {
  const kv = (await RawServer.start([entry("")])).connect();
  const ifRevision = "1\r\nIf-None-Match: *" as unknown as bigint;
  await expect(kv.put("key", "", { ifRevision })).rejects.toThrow("The header If-Match contains an invalid character.");
});

test("a watch that was paused by its slow consumer receives all changes", async () => {
  const changes = range(300).map(index => ({ type: "put", entry: { key: `${index}`, value: "v".repeat(5000) } }));
  const stream = (response: ServerResponse) => {
    response.writeHead(200, { "Content-Type": "text/event-stream" }).write("event: ready\nid: 0\ndata: {}\n\n");
    for (const change of changes) response.write(`id: 1\ndata: ${JSON.stringify({ changes: [change] })}\n\n`);
  };
  const kv = new Client([await listen(createHttpServer((_, response) => stream(response)))], options);

  const keys = [];
  for await (const change of await kv.watch({ prefix: "" })) {
    if (keys.push(change.entry.keyText) === changes.length) break;
    await setImmediate();
  }
  expect(keys).toEqual(changes.map(change => change.entry.key));
});
