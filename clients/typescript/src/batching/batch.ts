import type { ByteStream, Cancel, HttpRequest, Reply, Sender } from "../connector.js";
import type { Endpoint } from "../endpoints.js";
import type { KvError } from "../error.js";
import { isThrottling, isUnsent, nodeError } from "../failures.js";
import { monotonicNow } from "../real-time.js";
import { startTimer } from "../time.js";
import {
  batchBytesMax, encodeItems, FrameReader, itemsMax, mediaType, sharedHeaders, type Frame, type Item,
} from "./format.js";
import type { Suspension } from "./suspension.js";

/** A node sends the head of a batch's response within 50 ms, so a shorter silence does not indicate a proxy. */
const silenceMinMs = 100;
/** How long a connection is kept for the end of a response whose frames have all arrived. */
const endWaitMaxMs = 1000;

/** The batch as a whole was refused. That is no verdict on its calls, so each must be sent again alone. */
export class BatchRefusal extends Error {
  /** False only if a node has reported that no item ran. A proxy can lose the response of a batch that has run. */
  readonly mayHaveRun: boolean;

  constructor(mayHaveRun: boolean) {
    super("The batch was refused.");
    this.mayHaveRun = mayHaveRun;
  }
}

/** A call in a batch. */
interface Member {
  request: HttpRequest;
  item: Item;
  onReply: (reply: Reply) => void;
  onError: (error: unknown) => void;
}

/** One request that carries several calls with the same endpoint and token. Each call gets at most one outcome. */
export class Batch {
  readonly #endpoint: Endpoint;
  readonly #headers: Record<string, string> = { "Content-Type": mediaType };
  readonly #suspension: Suspension;
  /** The calls that have neither received their outcome nor been cancelled. */
  readonly #waiting = new Set<Member>();
  /** The calls by their index on the wire. An index becomes empty when its frame arrives. */
  #unanswered: (Member | undefined)[] = [];
  #bytes = 0;
  #sentAt = Infinity;
  /** Whether the request has been sent as a batch, and the head of its response has not arrived. */
  #isSilent = false;
  #cancel: Cancel | undefined;

  constructor({ endpoint, headers }: HttpRequest, suspension: Suspension) {
    this.#endpoint = endpoint;
    this.#suspension = suspension;
    for (const name of sharedHeaders) if (headers[name] !== undefined) this.#headers[name] = headers[name];
  }

  matches({ endpoint, headers }: HttpRequest): boolean {
    return endpoint === this.#endpoint && headers.Authorization === this.#headers.Authorization;
  }

  hasRoomFor(item: Item): boolean {
    return this.#waiting.size < itemsMax && this.#bytes + item.bytes <= batchBytesMax;
  }

  add(member: Member): void {
    this.#waiting.add(member);
    this.#bytes += member.item.bytes;
  }

  /** Abandons one call, whose write may still apply. The connection is closed only when no call waits for it. */
  abandon(member: Member, cause?: "timeout"): void {
    if (!this.#waiting.delete(member)) return;

    // A proxy that buffers the response makes every call wait for the slowest one.
    const mayBeBuffered = cause === "timeout" && this.#isSilent && monotonicNow() - this.#sentAt >= silenceMinMs;
    if (mayBeBuffered) this.#suspension.start();
    if (this.#waiting.size === 0) this.#cancel?.();
  }

  /** Sends the calls that still wait. A single one becomes an ordinary request. */
  send(sender: Sender, target: string): void {
    const members = [...this.#waiting];
    const [first] = members;
    if (!first) return;

    if (members.length === 1) {
      this.#cancel = sender.send(first.request,
        reply => this.#waiting.delete(first) && first.onReply(reply), error => this.#failAll(error));
      return;
    }

    this.#unanswered = members;
    this.#sentAt = monotonicNow();
    this.#isSilent = true;
    const body = encodeItems(members.map(member => member.item));
    const request = { endpoint: this.#endpoint, method: "POST", target, headers: this.#headers, body, isStream: true };
    this.#cancel = sender.send(request, reply => this.#receive(reply), error => this.#break(error));
  }

  #receive(reply: Reply): void {
    this.#isSilent = false;
    const { stream } = reply;
    if (stream && reply.header("content-type")?.startsWith(mediaType)) {
      this.#readFrames(stream).catch((error: unknown) => {
        stream.cancel();
        this.#break(error);
      });
      return;
    }

    stream?.cancel();
    const refusal = nodeRefusalOf(reply);
    if (refusal && isThrottling(refusal)) {
      // Sending the calls singly would multiply the node's load, so each waits as if it had been refused itself.
      for (const member of this.#waiting) if (this.#waiting.delete(member)) member.onReply(reply);
      return;
    }

    const canPass = refusal && (refusal.isTransient || refusal.status === 401);
    if (!canPass) this.#suspension.start();
    this.#failAll(new BatchRefusal(refusal?.outcomeUnknown ?? true));
  }

  async #readFrames(stream: ByteStream): Promise<void> {
    const frames = new FrameReader(frame => this.#answer(frame));
    while (this.#waiting.size > 0) {
      const piece = await stream.read();
      if (!piece) throw new Error("The batch's response ended before all calls were answered.");
      frames.push(piece);
    }
    if (this.#unanswered.some(Boolean)) return stream.cancel();

    this.#suspension.noteComplete();
    const stopTimer = startTimer(() => stream.cancel(), endWaitMaxMs);
    if (await stream.read().finally(stopTimer)) stream.cancel();
  }

  #answer({ index, status, headers, body }: Frame): void {
    const member = this.#unanswered[index];
    if (!member) throw new Error("A frame of the batch has an unknown or repeated index.");
    this.#unanswered[index] = undefined;

    if (this.#waiting.delete(member))
      member.onReply({ endpoint: this.#endpoint, status, header: name => headers.get(name), body, stream: undefined });
  }

  /** The unanswered calls fail as they would if each had lost its own connection. */
  #break(error: unknown): void {
    if (this.#waiting.size > 0 && !isUnsent(error)) this.#suspension.noteBroken(this.#sentAt);
    this.#failAll(error);
  }

  #failAll(error: unknown): void {
    for (const member of this.#waiting) {
      this.#waiting.delete(member);
      member.onError(error);
    }
  }
}

/** Returns the error with which a node has refused a batch, or undefined if the reply is not from a node. */
function nodeRefusalOf(reply: Reply): KvError | undefined {
  try {
    return nodeError(reply);
  } catch {
    // A node's error is valid JSON.
    return undefined;
  }
}
