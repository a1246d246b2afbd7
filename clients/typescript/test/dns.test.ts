import dns from "node:dns";
import { EventEmitter, once } from "node:events";
import net from "node:net";
import { Worker } from "node:worker_threads";
import { Client } from "@kvstore/client";
import { expect, onTestFinished, test, vi } from "vitest";
import { FakeNode } from "./fake-node.js";

const options = { timeoutMs: 120_000, attemptTimeoutMs: 60_000, logger: { warn: () => undefined } };

/** Replaces the system's resolver. It gives every name that ends with .test the same answer. */
class FaultyDns {
  errorCode: string | undefined;
  addresses = ["127.0.0.1"];
  isHeld = false;
  /** Emits each name whose lookup has finished. */
  readonly answers = new EventEmitter();
  readonly #held: (() => void)[] = [];

  constructor() {
    const system = dns.lookup;
    type Callback = (error: Error | null, addresses: string | dns.LookupAddress[], family?: number) => void;
    const lookup = (name: string, terms: dns.LookupOptions, done: Callback): void => {
      if (!name.endsWith(".test")) return system(name, terms, done);
      const answer = (): void => {
        if (this.errorCode) done(Object.assign(new Error(this.errorCode), { code: this.errorCode }), []);
        else done(null, terms.all ? this.addresses.map(address => ({ address, family: 4 })) : this.addresses[0], 4);
        this.answers.emit(name);
      };
      return void (this.isHeld ? this.#held.push(answer) : setImmediate(answer));
    };
    const spy = vi.spyOn(dns, "lookup").mockImplementation(lookup as typeof dns.lookup);
    onTestFinished(() => spy.mockRestore());
  }

  release(): void {
    this.isHeld = false;
    for (const answer of this.#held.splice(0)) answer();
  }
}

async function startNamed(count: number): Promise<FakeNode> {
  const node = await FakeNode.start(count);
  node.address = node.address.replace("127.0.0.1", `kv${count}.test`);
  return node;
}

/** Listens on a thread that never accepts, and fills the backlog, so that further connections get no answer. */
async function listenSilently(host: string, port: number): Promise<void> {
  const listener = new Worker(`
    const { parentPort, workerData } = require("node:worker_threads");
    require("node:net").createServer().listen(workerData, () => {
      parentPort.postMessage("listening");
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
    });`, { eval: true, workerData: { host, port, backlog: 1 } });
  await once(listener, "message");

  const queued = [net.connect(port, host), net.connect(port, host)];
  onTestFinished(async () => {
    for (const socket of queued) socket.destroy();
    await listener.terminate();
  });
  await Promise.all(queued.map(socket => once(socket, "connect")));
}

const outages = [[true, undefined], [true, "EAI_AGAIN"], [false, "EAI_AGAIN"], [false, "ENOTFOUND"]] as const;

test.for(outages)("The last addresses serve reconnections and failovers while DNS is down (held: %s, error: %s)",
  async ([isHeld, errorCode]) => {
    const [first, second, faulty] = [await startNamed(1), await startNamed(2), new FaultyDns()];
    const kv = new Client(`${first.address},${second.address}`, { ...options, spread: false });
    const prefetched = once(faulty.answers, "kv2.test");
    expect(await kv.count()).toBe(1);
    await prefetched;

    Object.assign(faulty, { isHeld, errorCode });
    first.isDown = true;
    expect(await kv.count()).toBe(2);
    [first.isDown, second.isDown] = [false, true];
    expect(await kv.count()).toBe(1);
  });

test("A name without addresses fails calls until a lookup succeeds", async () => {
  const [node, faulty] = [await startNamed(1), new FaultyDns()];
  const clock = vi.spyOn(performance, "now").mockReturnValue(0);
  onTestFinished(() => clock.mockRestore());
  const kv = new Client(node.address, { ...options, spread: false });

  faulty.errorCode = "ENOTFOUND";
  faulty.answers.once("kv1.test", () => clock.mockReturnValue(options.timeoutMs));
  await expect(kv.count()).rejects.toMatchObject({ code: "UNAVAILABLE", cause: { code: "ENOTFOUND" } });

  faulty.errorCode = undefined;
  expect(await kv.count()).toBe(1);
});

test.runIf(process.platform === "linux")("An address that drops packets does not hold up the next", async () => {
  const [node, faulty] = [await startNamed(1), new FaultyDns()];
  await listenSilently("127.0.0.2", Number(node.address.split(":")[1]));
  faulty.addresses = ["127.0.0.2", "127.0.0.1"];
  net.setDefaultAutoSelectFamily(false);
  onTestFinished(() => net.setDefaultAutoSelectFamily(true));

  expect(await new Client(node.address, { ...options, spread: false }).count()).toBe(1);
});
