import { Entry, type EntryJson } from "./entry.js";
import { follow, type ServerEvent } from "./events.js";
import { linkedController } from "./signals.js";
import type { Transport } from "./transport.js";
import type { Call } from "./wire.js";

export interface Change {
  type: "put" | "delete";
  /** For a delete, only the key and `modRevision` are set. */
  entry: Entry;
  /** The replaced entry, if the watch asked for it and the key existed. */
  previous: Entry | undefined;
}

interface ChangesJson {
  changes?: { type: Change["type"]; entry: EntryJson; previous?: EntryJson }[];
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

  private constructor(transport: Transport, call: Call, after: string | undefined) {
    this.#resumeToken = after;
    this.#ended = linkedController(call.signal);
    const headers: Call["headers"] = after ? { "Last-Event-ID": after } : {};
    this.#events = follow(transport, { ...call, headers, signal: this.#ended.signal });
  }

  /** @internal */
  static async open(transport: Transport, call: Call, after: string | undefined): Promise<Watch> {
    const watch = new Watch(transport, call, after);
    try {
      await watch.#receive();
    } catch (error) {
      await watch.close();
      throw error;
    }
    return watch;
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
    this.#pending = ((event.data as ChangesJson).changes ?? []).reverse().map(({ type, entry, previous }) =>
      ({ type, entry: new Entry(entry), previous: previous && new Entry(previous) }));
    this.#receivedToken = event.id;
    if (this.#pending.length === 0) this.#resumeToken = event.id;
  }
}
