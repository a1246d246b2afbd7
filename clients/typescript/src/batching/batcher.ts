import type { Cancel, HttpRequest, Reply, Sender } from "../connector.js";
import type { Endpoint } from "../endpoints.js";
import { environmentVariable } from "../platform.js";
import { afterThisTurn } from "../real-time.js";
import type { Call } from "../wire.js";
import { Batch } from "./batch.js";
import { itemOf } from "./format.js";
import { Suspension } from "./suspension.js";

/** Returns the default of the option `batching`. */
export function batchesByDefault(): boolean {
  const value = environmentVariable("KVSTORE_BATCHING") || "on";
  if (!/^(on|off)$/i.test(value))
    throw new TypeError(`The environment variable KVSTORE_BATCHING is '${value}'. Expected on or off.`);
  return value.toLowerCase() === "on";
}

/**
 * Lets concurrent calls share requests, beneath their retry loops.
 *
 * A call is sent at once if no other is in progress. Otherwise, it joins the calls that start in the same turn of the
 * event loop. No batch waits for an earlier one.
 */
export class Batcher implements Sender {
  readonly #connector: Sender;
  readonly #keysPath: string;
  readonly #transactionsPath: string;
  readonly #target: string;
  readonly #suspensions = new WeakMap<Endpoint, Suspension>();
  /** The batches that are sent at the end of this turn. */
  #gathering: Batch[] = [];
  #callsInProgress = 0;

  /** @param keyspace The path of the client's keyspace. */
  constructor(connector: Sender, keyspace: string) {
    this.#connector = connector;
    this.#keysPath = `${keyspace}/keys/`;
    this.#transactionsPath = `${keyspace}/transactions`;
    this.#target = `/v1/${keyspace}/batch`;
  }

  /** Whether a batch may contain calls of this route. */
  covers({ path }: Call): boolean {
    return path.startsWith(this.#keysPath) || path === this.#transactionsPath;
  }

  send(request: HttpRequest, onReply: (reply: Reply) => void, onError: (error: unknown) => void): Cancel {
    let isInProgress = true;
    const finish = (): void => {
      if (isInProgress) this.#callsInProgress--;
      isInProgress = false;
    };

    const cancel = this.#start(request, reply => {
      finish();
      onReply(reply);
    }, error => {
      finish();
      onError(error);
    });
    this.#callsInProgress++;

    return cause => {
      finish();
      cancel(cause);
    };
  }

  #start(request: HttpRequest, onReply: (reply: Reply) => void, onError: (error: unknown) => void): Cancel {
    const mayShare = this.#callsInProgress > 0 && !this.#suspensions.get(request.endpoint)?.isActive;
    const item = mayShare ? itemOf(request) : undefined;
    if (!item) return this.#connector.send(request, onReply, onError);

    const member = { request, item, onReply, onError };
    const newest = this.#gathering.findLast(each => each.matches(request));
    const batch = newest?.hasRoomFor(item) ? newest : this.#openBatch(request);
    batch.add(member);
    return cause => batch.abandon(member, cause);
  }

  #openBatch(request: HttpRequest): Batch {
    const suspension = this.#suspensions.get(request.endpoint) ?? new Suspension();
    this.#suspensions.set(request.endpoint, suspension);

    if (this.#gathering.length === 0) afterThisTurn(() => this.#sendGathered());
    const batch = new Batch(request, suspension);
    this.#gathering.push(batch);
    return batch;
  }

  #sendGathered(): void {
    const batches = this.#gathering;
    this.#gathering = [];
    for (const batch of batches) batch.send(this.#connector, this.#target);
  }
}
