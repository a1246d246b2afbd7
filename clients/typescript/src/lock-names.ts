import { KvError } from "./error.js";
import type { ClientOptions } from "./options.js";
import type { Transport } from "./transport.js";

/** Finds the names that a client's locks have in the cluster, and warns once if the scope may surprise. */
export class LockNames {
  readonly #transport: Transport;
  readonly #scope: ClientOptions["lockScope"];
  #hasWarned = false;

  constructor(transport: Transport, scope: ClientOptions["lockScope"]) {
    this.#transport = transport;
    this.#scope = scope;
  }

  get isScopedByClient(): boolean {
    return this.#scope === "keyspace";
  }

  /** Appends the keyspace to a result of `Transport.lockName`, unless the keyspace shares its locks. */
  async resolve(name: string, signal: AbortSignal | undefined): Promise<string> {
    const { keyspaceName } = this.#transport;
    if (keyspaceName === "default") return name;
    if (this.isScopedByClient || await this.#ownsLocks(signal)) return `${name}@${keyspaceName}`;
    this.#warnOfSharing();
    return name;
  }

  /** Warns if the lock of a job, whose name the node has chosen, is shared with other keyspaces. */
  checkJob(lock: string, isSeparationWanted: boolean): void {
    const { keyspaceName } = this.#transport;
    if (keyspaceName === "default" || lock.endsWith(`@${keyspaceName}`)) return;
    if (!isSeparationWanted) return this.#warnOfSharing();
    this.#warn(`The jobs of keyspace ${keyspaceName} share their locks with other keyspaces despite `
      + "LockScope=Keyspace, because their first worker had the scope Cluster. To change that, stop all workers and "
      + "delete the key queue/NAME/jobs.lock-scope or scheduler/NAME/lock-scope.");
  }

  /** Asks a node each time, because a keyspace can be dropped and created again with another setting. */
  async #ownsLocks(signal: AbortSignal | undefined): Promise<boolean> {
    const { keyspace } = this.#transport;
    const call = { operation: "keyspace.describe", method: "GET", path: `${keyspace}/settings`, signal };
    try {
      return (await this.#transport.json<{ ownLocks: boolean }>(call)).ownLocks;
    } catch (error) {
      // The keyspace does not exist. A proxy's own 404 has another code.
      if (error instanceof KvError && error.code === "NOT_FOUND") return false;
      throw error;
    }
  }

  #warnOfSharing(): void {
    if (this.#scope !== undefined) return;
    this.#warn(`Keyspace ${this.#transport.keyspaceName} shares its lock names with other keyspaces, so locks, `
      + "elections and jobs of the same name block each other. To separate them, use a new keyspace or "
      + "set LockScope=Keyspace. To keep sharing them, set LockScope=Cluster.");
  }

  #warn(message: string): void {
    if (!this.#hasWarned) this.#transport.warn(message);
    this.#hasWarned = true;
  }
}
