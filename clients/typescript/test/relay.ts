import { randomUUID } from "node:crypto";
import { once } from "node:events";
import {
  Agent, createServer, request, type IncomingHttpHeaders, type IncomingMessage, type ServerResponse,
} from "node:http";
import { createServer as createSecureServer } from "node:https";
import { buffer } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";
import { Client, type ClientOptions } from "@kvstore/client";
import { inject, onTestFinished } from "vitest";
import { listen } from "./fake-node.js";

export const batchType = { "Content-Type": "application/vnd.kvstore.batch" };
const transientStatuses = [429, 503, 504];
const retryMs = 100;

/** A request that has reached the relay. */
export interface Visit {
  headers: IncomingHttpHeaders;
  body: Buffer;
  /** The head of each item, or nothing if the request is not a batch. */
  items: string[];
  response: ServerResponse;
  /** Sends the request to the node, and returns its whole response. */
  forward(): Promise<{ status: number; headers: IncomingHttpHeaders; body: Buffer }>;
}

export type Handler = (visit: Visit) => unknown;

export const pass: Handler = async ({ forward, response }) => {
  const { status, headers, body } = await forward();
  response.writeHead(status, headers).end(body);
};

export const refuse = (status: number, code: string, detail = ""): Handler => ({ response }) => response
  .writeHead(status, { "Content-Type": "application/problem+json" }).end(JSON.stringify({ status, code, detail }));

/** A proxy in front of the shared node, whose handlers a test can replace. */
export class Relay {
  readonly batches: Visit[] = [];
  readonly singles: Visit[] = [];
  readonly warnings: string[] = [];
  onBatch = pass;
  onSingle = pass;
  url = "";
  readonly #agent = new Agent({ keepAlive: true });

  /** @param pem The certificate and its key, if the relay terminates TLS and authentication. */
  static async start(pem?: Buffer): Promise<Relay> {
    const relay = new Relay();
    const serve = (incoming: IncomingMessage, response: ServerResponse) => void relay.#serve(incoming, response);
    const server = pem ? createSecureServer({ cert: pem, key: pem }, serve) : createServer(serve);
    relay.url = `${pem ? "https" : "http"}://${await listen(server)}/base`;
    return relay;
  }

  /** Returns a client with its own keys. */
  connect(options: ClientOptions = {}): Client {
    const kv = new Client(this.url, {
      prefix: `${randomUUID()}/`, timeoutMs: 200_000, attemptTimeoutMs: 60_000, batching: true,
      logger: { warn: line => this.warnings.push(line) }, ...options,
    });
    onTestFinished(() => kv.close());
    return kv;
  }

  /** Holds the next batch until the test answers it, and lets later ones pass. */
  holdBatch(): Promise<Visit> {
    return new Promise(resolve => this.onBatch = visit => {
      this.onBatch = pass;
      resolve(visit);
    });
  }

  async #serve(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method, url = "", headers } = incoming;
    const body = await buffer(incoming);
    const send = async () => {
      const outgoing = request(inject("url") + url.slice("/base".length), { agent: this.#agent, method, headers });
      outgoing.removeHeader("Authorization");
      const [reply] = await once(outgoing.end(body), "response") as [IncomingMessage];
      return { status: reply.statusCode as number, headers: reply.headers, body: await buffer(reply) };
    };
    // The tests count the client's requests, so the relay itself repeats those that a busy node refuses.
    const forward = async () => {
      for (;;) {
        const reply = await send();
        const frames = reply.headers["content-type"] === batchType["Content-Type"] ? splitFrames(reply.body) : [];
        const statuses = [reply.status, ...frames.map(frame => frame.readUInt32BE(4))];
        if (response.destroyed || !statuses.some(status => transientStatuses.includes(status))) return reply;
        await pause(retryMs);
      }
    };

    const isBatch = url.endsWith("/batch");
    const visit = { headers, body, items: isBatch ? headsOf(body) : [], response, forward };
    if (url.endsWith("/v1/nodes")) return void await pass(visit);
    (isBatch ? this.batches : this.singles).push(visit);
    await (isBatch ? this.onBatch : this.onSingle)(visit);
  }
}

function headsOf(batch: Buffer): string[] {
  const heads = [];
  for (let at = 0; at < batch.length; at += 8 + batch.readUInt32BE(at) + batch.readUInt32BE(at + 4))
    heads.push(batch.toString("latin1", at + 8, at + 8 + batch.readUInt32BE(at)));
  return heads;
}

/** Runs a batch on the node, and returns its frames in the order of its items. */
export async function framesOf(batch: Visit): Promise<Buffer[]> {
  return splitFrames((await batch.forward()).body);
}

function splitFrames(body: Buffer): Buffer[] {
  const frames: Buffer[] = [];
  for (let at = 0; at < body.length;) {
    const end = at + 16 + body.readUInt32BE(at + 8) + body.readUInt32BE(at + 12);
    frames[body.readUInt32BE(at)] = body.subarray(at, end);
    at = end;
  }
  return frames;
}
