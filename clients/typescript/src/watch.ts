import { toBinary } from "./bytes.js";
import type { Entry, EntryJson } from "./entry.js";
import { follow, type ServerEvent } from "./events.js";
import type { KeyPrefix } from "./prefix.js";
import { linkedController } from "./signals.js";
import type { Transport } from "./transport.js";
import type { Call } from "./wire.js";

export interface Change {
  type: "put" | "delete";
  /** For a delete, only the key and `modRevision` are set. */
  entry: Entry;
  /** The replaced entry, if the watch asked for it and the key existed. */
  previous: Entry | undefined;
  /** Why the cluster deleted the key. Absent if a request deleted it, and on a standby. */
  cause?: "expired" | "leaseEnded";
}

interface ChangesJson {
  changes?: { type: Change["type"]; entry: EntryJson; previous?: EntryJson; cause?: Change["cause"] }[];
}

/**
 * The changes of some keys, without gaps or duplicates across failovers. Iterate it once. Leaving the loop closes the
 * watch. The loop throws `COMPACTED` if it falls behind the history that the cluster keeps.
 */
export class Watch implements AsyncIterable<Change>, AsyncDisposable {
  /** Aborted by `close`, or by the caller's signal. */
  readonly #ended: AbortController;
  readonly #events: AsyncGenerator<ServerEvent, void>;
  /** Changes that have been received and not yet delivered, last one first. */
  #pending: Change[] = [];
  #receivedToken: string | undefined;
  #resumeToken: string | undefined;
  #isClosed = false;
  readonly #prefix: KeyPrefix;
  #initial: Entry[] = [];
  /** With the option `initial`, the revision of each key that the caller knows to exist. */
  #revisions: Map<string, bigint> | undefined;

  private constructor(transport: Transport, call: Call, after: string | undefined) {
    this.#resumeToken = after;
    this.#prefix = transport.prefix;
    this.#ended = linkedController(call.signal);
    const headers: Call["headers"] = after ? { "Last-Event-ID": after } : {};
    this.#events = follow(transport, { ...call, headers, signal: this.#ended.signal });
  }

  /** @internal */
  static async open(transport: Transport, call: Call, after: string | undefined, initial?: AsyncIterable<Entry>):
    Promise<Watch> {
    const watch = new Watch(transport, call, after);
    try {
      await watch.#receive();
      if (initial) await watch.#startFrom(initial);
    } catch (error) {
      await watch.close();
      throw error;
    }
    return watch;
  }

  /** With the option `initial`, the entries from which the changes continue. */
  get initial(): Entry[] {
    return this.#initial;
  }

  /** The option `after` for a later watch. It never skips a change, but can repeat some of the last batch. */
  get resumeToken(): string | undefined {
    return this.#resumeToken;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Change, void> {
    try {
      while (!this.#isClosed) {
        this.#ended.signal.throwIfAborted();
        const change = this.#pending.pop();
        if (this.#pending.length === 0) this.#resumeToken = this.#receivedToken;
        if (change) yield change;
        else await this.#receive();
      }
    } catch (error) {
      if (!this.#isClosed) throw error;
    } finally {
      await this.close();
    }
  }

  /** Closes the connection. A loop over the watch then finishes without an error. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#ended.abort();
    await this.#events.return();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #receive(): Promise<void> {
    const { value: event } = await this.#events.next();
    if (!event) return;
    const changes = ((event.data as ChangesJson).changes ?? []).map(({ type, entry, previous, cause }) => ({
      type, entry: this.#prefix.entry(entry), previous: previous && this.#prefix.entry(previous), ...cause && { cause },
    }));
    this.#pending = changes.filter(change => this.#advance(change)).reverse();
    this.#receivedToken = event.id;
    if (this.#pending.length === 0) this.#resumeToken = event.id;
  }

  /** The entries are read after the watch has begun, so they can already include some of its changes. */
  async #startFrom(entries: AsyncIterable<Entry>): Promise<void> {
    for await (const entry of entries) this.#initial.push(entry);
    this.#revisions = new Map(this.#initial.map(entry => [toBinary(entry.key), entry.modRevision]));
    this.#pending = this.#pending.reverse().filter(change => this.#advance(change)).reverse();
  }

  /** Records a change, or returns false if the initial entries include its effect. */
  #advance({ type, entry }: Change): boolean {
    if (!this.#revisions) return true;
    const id = toBinary(entry.key);
    if (entry.modRevision <= (this.#revisions.get(id) ?? 0n)) return false;
    if (type === "delete") return this.#revisions.delete(id);
    this.#revisions.set(id, entry.modRevision);
    return true;
  }
}
