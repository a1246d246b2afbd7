/**
 * Starts a real node for the tests of an application.
 * @module
 */
import { spawn, spawnSync, type ChildProcessWithoutNullStreams } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdtempSync } from "node:fs";
import { get } from "node:http";
import { createServer, type AddressInfo, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { Client } from "./client.js";
import { hasCode } from "./error.js";
import type { ClientOptions } from "./options.js";
import { monotonicNow } from "./real-time.js";
import { sleep } from "./time.js";

export interface NodeOptions {
  /**
   * The server's program. The default is the variable `KVSTORE_SERVER`, then `KvStore.Server` on the `PATH`, and then
   * the server that is installed with `kvctl`.
   */
  server?: string;
  /** Settings of the node, such as `{ HistorySecondsKept: 5 }`. */
  settings?: Record<string, string | number | boolean>;
  /** The time limit of the start, and of the calls of the node's clients. The default is 60,000. */
  timeoutMs?: number;
}

/** A single node starts quickly with short election timeouts, and needs little memory and disk space. */
const smallNode = {
  DataGroups: 1, ReplicaLoops: 1, HeartbeatMilliseconds: 50, ElectionTimeoutMinMilliseconds: 100,
  ElectionTimeoutMaxMilliseconds: 150, WalSegmentMebibytes: 4, DiskReserveMebibytes: 1, RecordMemoryMebibytes: 64,
};

/** The errors of Linux, macOS and Windows for a port that another socket has. */
const portTaken = /address already in use|only one usage of each socket address/i;

/**
 * Runs the server until its input is closed, and then deletes the directory. The input is also closed when the test
 * process is killed, which no handler inside that process could notice.
 */
const supervisor = `
const [directory, program, ...flags] = JSON.parse(process.argv.at(-1));
const server = require("node:child_process").spawn(program, flags, { stdio: ["ignore", 1, 2], windowsHide: true });
process.stdin.on("close", () => server.kill("SIGKILL")).resume();
server.on("error", error => console.error(error.message)).on("close", () => {
  require("node:fs").rmSync(directory, { recursive: true, force: true, maxRetries: 10 });
  process.stdin.destroy();
});`;

/** A node on free loopback ports, with a temporary directory. It is removed at the latest when the process exits. */
export class TemporaryNode implements AsyncDisposable {
  /** The node's address, for `new Client` or for the environment variable `ConnectionStrings__KvStore`. */
  readonly connectionString: string;
  readonly #process: ChildProcessWithoutNullStreams;
  readonly #exited: Promise<unknown>;
  readonly #timeoutMs: number;
  readonly #admin: Client;
  readonly #clients: Client[] = [];
  readonly #keyspaces: string[] = [];
  #log = "";
  #hasExited = false;

  private constructor([client, peer, http]: string[], options: NodeOptions) {
    const { server = process.env.KVSTORE_SERVER, timeoutMs = 60_000 } = options;
    const command = findServer(server);
    const directory = mkdtempSync(join(tmpdir(), "kvstore-test-"));
    const settings = {
      ...smallNode, DataDirectory: directory, Token: randomUUID(), ClientAddress: client, PeerAddress: peer,
      HttpAddress: http, ...options.settings,
    };
    const flags = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, `${value}`]);
    // The settings of another node, such as KVSTORE_Join, and the hooks of the test runner must not be inherited.
    const env = Object.fromEntries(
      Object.entries(process.env).filter(([name]) => !/^KVSTORE_(?!PLATFORM$)|^NODE_OPTIONS$/i.test(name)));
    const task = JSON.stringify([directory, ...command, ...flags]);
    this.#process = spawn(process.execPath, ["--eval", supervisor, task], { env, detached: true, windowsHide: true });
    this.#exited = new Promise(resolve => this.#process.on("close", resolve).on("error", resolve))
      .then(() => this.#hasExited = true);
    for (const output of [this.#process.stdout, this.#process.stderr])
      output.on("data", chunk => this.#log = `${this.#log}${chunk}`.slice(-20_000));
    this.#timeoutMs = timeoutMs;
    this.connectionString = `http://${client}`;
    this.#admin = new Client(this.connectionString, { timeoutMs });
  }

  /** @internal */
  static async start(options: NodeOptions): Promise<TemporaryNode> {
    for (let attempt = 1; ; attempt++) {
      const addresses = await freeAddresses(3);
      const node = new TemporaryNode(addresses, options);
      const deadline = monotonicNow() + node.#timeoutMs;
      while (!node.#hasExited && monotonicNow() < deadline) {
        if (await isReady(`http://${addresses[2]}/readyz`)) return node.#keepProcessAlive(false);
        await sleep(20);
      }
      const problem = node.#hasExited ? "exited during its start" : `was not ready within ${node.#timeoutMs} ms`;
      await node.stop();
      // Another process can take a port before the node has bound it.
      if (attempt < 3 && portTaken.test(node.log)) continue;
      throw new Error(`The node ${problem}. KVSTORE_SERVER must name the program KvStore.Server.\n${node.log}`);
    }
  }

  /** The end of the node's log. */
  get log(): string {
    return this.#log;
  }

  /** Creates an empty keyspace with its own locks, and returns its connection string. */
  async createKeyspace(): Promise<string> {
    const name = `test-${randomUUID()}`;
    await this.#admin.createKeyspace(name, { ownLocks: true });
    this.#keyspaces.push(name);
    return `${this.connectionString};DefaultKeyspace=${name};LockScope=Keyspace`;
  }

  /** Returns a client of a new keyspace, so tests can share the node. `reset` and `stop` close the client. */
  async createClient(options: ClientOptions = {}): Promise<Client> {
    const client = new Client(await this.createKeyspace(), { timeoutMs: this.#timeoutMs, ...options });
    this.#clients.push(client);
    return client;
  }

  /**
   * Closes the clients and drops the keyspaces that this object has created. Call it after each test, because
   * keyspaces and indexes count towards the limits of the cluster.
   */
  async reset(): Promise<void> {
    for (const client of this.#clients.splice(0)) await client.close();
    for (const name of this.#keyspaces.splice(0))
      await this.#admin.dropKeyspace(name).catch((error: unknown) => {
        if (!hasCode(error, "NOT_FOUND")) throw error;
      });
  }

  /** Stops the node and deletes its data. It is safe to call again. */
  async stop(): Promise<void> {
    for (const client of [this.#admin, ...this.#clients]) await client.close();
    this.#keepProcessAlive(true).#process.stdin.destroy();
    await this.#exited;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  #keepProcessAlive(keeps: boolean): this {
    const { stdin, stdout, stderr } = this.#process;
    for (const handle of [this.#process, stdin as Socket, stdout as Socket, stderr as Socket])
      handle[keeps ? "ref" : "unref"]();
    return this;
  }
}

/** Starts a temporary node, and waits until it is ready. */
export function startNode(options: NodeOptions = {}): Promise<TemporaryNode> {
  return TemporaryNode.start(options);
}

/** Returns the command that runs the server. */
function findServer(given: string | undefined): string[] {
  if (given) return given.endsWith(".dll") ? ["dotnet", given] : [given];
  const name = process.platform === "win32" ? "KvStore.Server.exe" : "KvStore.Server";
  if (process.env.PATH?.split(delimiter).some(folder => existsSync(join(folder, name)))) return [name];
  const kvctl = spawnSync("kvctl", ["local", "up", "--print-server"], { encoding: "utf8", env: process.env });
  if (kvctl.status === 0) return kvctl.stdout.trimEnd().split(/\r?\n/);
  throw new Error("The program KvStore.Server was not found. Set KVSTORE_SERVER to its path, or install it with "
    + `'dotnet tool install --global kvctl'.\n${kvctl.error?.message ?? kvctl.stderr}`);
}

async function freeAddresses(count: number): Promise<string[]> {
  const listeners = Array.from({ length: count }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(listeners.map(listener => once(listener, "listening")));
  const addresses = listeners.map(listener => `127.0.0.1:${(listener.address() as AddressInfo).port}`);
  await Promise.all(listeners.map(listener => once(listener.close(), "close")));
  return addresses;
}

function isReady(url: string): Promise<boolean> {
  return new Promise(resolve => {
    const request = get(url, { agent: false, timeout: 1000 }, reply => resolve(reply.resume().statusCode === 200));
    request.on("timeout", () => request.destroy()).on("error", () => resolve(false));
  });
}
