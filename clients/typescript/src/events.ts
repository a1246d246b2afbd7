import { isTransient, KvError, type Problem } from "./error.js";
import { backoff, sleep, startTimer } from "./time.js";
import type { Call, Transport } from "./transport.js";

/** A healthy node sends an event about every 5 s. */
const silenceMaxMs = 20_000;

export interface ServerEvent {
  name: string;
  id: string | undefined;
  data: unknown;
}

/** Yields server-sent events. After the first event, it reconnects for as long as the errors are transient. */
export async function* follow(transport: Transport, call: Call): AsyncGenerator<ServerEvent, void> {
  let headers = call.headers;
  let hasStarted = false;
  for (let failures = 0; ; failures++) {
    let isConnected = false;
    try {
      const response = await transport.send({ ...call, headers }, opened => Promise.resolve(opened));
      isConnected = true;
      for await (const event of parse(response, call.signal)) {
        if (event.name === "error") throw new KvError(event.data as Problem);
        if (event.id !== undefined) headers = { "Last-Event-ID": event.id };
        hasStarted = true;
        failures = 0;
        yield event;
      }
    } catch (error) {
      const hasTokenExpired = isConnected && error instanceof KvError && error.status === 401;
      if (!hasTokenExpired && !(isTransient(error) && (hasStarted || isConnected))) throw error;
    }
    await sleep(backoff(failures), call.signal);
  }
}

/** Yields the events of one response until it ends or falls silent. An incomplete event is dropped. */
async function* parse(response: Response, signal: AbortSignal | undefined): AsyncGenerator<ServerEvent, void> {
  const reader = (response.body as ReadableStream<BufferSource>).pipeThrough(new TextDecoderStream()).getReader();
  // Cancelling a broken stream fails with the error that its reader has already received.
  const cancel = (): void => void Promise.allSettled([reader.cancel()]);
  signal?.addEventListener("abort", cancel);
  try {
    for (let rest = ""; !signal?.aborted;) {
      const timer = startTimer(cancel, silenceMaxMs);
      const { value } = await reader.read().catch((cause: unknown) => {
        throw new KvError({ code: "UNAVAILABLE", detail: "The event stream broke off." }, { cause });
      }).finally(() => clearTimeout(timer));
      if (value === undefined) return;
      const blocks = (rest + value).split("\n\n");
      rest = blocks.pop() ?? "";
      for (const block of blocks) {
        const lines = block.split("\n");
        const field = (name: string): string | undefined =>
          lines.find(line => line.startsWith(`${name}: `))?.slice(name.length + 2);
        yield { name: field("event") ?? "", id: field("id"), data: JSON.parse(field("data") ?? "{}") };
      }
    }
  } finally {
    signal?.removeEventListener("abort", cancel);
    cancel();
  }
}
