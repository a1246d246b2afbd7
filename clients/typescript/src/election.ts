import { copy, readBytes, type Bytes, type BytesMember } from "./bytes.js";
import { follow } from "./events.js";
import type { Lease } from "./lease.js";
import { claim, Lock, type LockOptions } from "./lock.js";
import type { CallOptions, Fence } from "./options.js";
import type { Transport } from "./transport.js";
import { segment } from "./wire.js";

export interface Leader {
  /** The fencing token, which is higher for each new leader. */
  token: bigint;
  value: Uint8Array;
}

interface ElectionJson {
  leader?: BytesMember<"value"> & { token: string };
}

/** Chooses one leader among its candidates. It is the lock of the same name, with a value that others can read. */
export class Election {
  readonly #transport: Transport;
  readonly #name: string;

  /** @internal */
  constructor(transport: Transport, name: string) {
    this.#transport = transport;
    this.#name = transport.lockName(name);
  }

  /** Waits until this process is the leader, and publishes the value. */
  async campaign(value: Bytes, options: LockOptions = {}): Promise<Leadership> {
    return new Leadership(this.#transport, ...await claim(this.#transport, this.#name, options, copy(value)));
  }

  async leader({ signal }: CallOptions = {}): Promise<Leader | undefined> {
    const call = { operation: "election.leader", method: "GET", path: await this.#path(signal), signal };
    return readLeader(await this.#transport.json(call));
  }

  /** Yields the current leader, and then the newest one after each change. Undefined means that there is none. */
  async *observe({ signal }: CallOptions = {}): AsyncGenerator<Leader | undefined, void> {
    let last: string | undefined;
    const call = { operation: "election.observe", method: "GET", path: `${await this.#path(signal)}/watch`, signal };
    for await (const { name, data } of follow(this.#transport, call)) {
      // A new connection starts with the current leader, which may have been reported already.
      if (name !== "leader" || JSON.stringify(data) === last) continue;
      last = JSON.stringify(data);
      yield readLeader(data as ElectionJson);
    }
  }

  async #path(signal: AbortSignal | undefined): Promise<string> {
    return `elections/${segment(await this.#transport.lockNames.resolve(this.#name, signal))}`;
  }
}

/** The leadership of an election. Releasing it resigns. */
export class Leadership extends Lock {
  readonly #transport: Transport;
  #proclamations = 0;

  /** @internal */
  constructor(transport: Transport, lease: Lease, fence: Fence) {
    super(lease, fence);
    this.#transport = transport;
  }

  /** Replaces the leader's published value. */
  async proclaim(value: Bytes, { signal }: CallOptions = {}): Promise<void> {
    const body = { token: this.fence.token, value, number: ++this.#proclamations };
    const path = `elections/${segment(this.fence.lock)}/proclaim`;
    await this.#transport.json({ operation: "election.proclaim", method: "POST", path, body, signal });
  }
}

function readLeader({ leader }: ElectionJson): Leader | undefined {
  return leader && { token: BigInt(leader.token), value: readBytes(leader, "value") };
}
