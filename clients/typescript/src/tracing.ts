import type { Endpoint } from "./endpoints.js";
import { KvError } from "./error.js";

/** The part of OpenTelemetry's `Tracer` that the client uses. Pass the result of `trace.getTracer`. */
export interface Tracer {
  startSpan(name: string, options: { kind: number; attributes: Record<string, string> }): Span;
}

/** The part of OpenTelemetry's `Span` that the client uses. */
export interface Span {
  spanContext(): { traceId: string; spanId: string; traceFlags: number };
  setAttributes(attributes: Record<string, string | number>): unknown;
  addEvent(name: string, attributes: Record<string, string | number>): unknown;
  setStatus(status: { code: number }): unknown;
  end(): void;
}

const clientKind = 2;
const errorStatus = 2;

/**
 * The span of one call. It has no error messages, because they can contain keys. A tracer that throws fails no call.
 * @internal
 */
export class CallSpan {
  /** The header that makes the node's spans children of this one. */
  readonly headers: Record<string, string> = {};
  readonly #warn: (message: string) => void;
  #span: Span | undefined;
  #attempts = 0;

  constructor(tracer: Tracer, operation: string, keyspace: string, warn: (message: string) => void) {
    this.#warn = warn;
    this.#record(() => {
      const attributes = { "db.system.name": "kvstore", "db.operation.name": operation, "db.namespace": keyspace };
      this.#span = tracer.startSpan(`${operation} ${keyspace}`, { kind: clientKind, attributes });
      const { traceId, spanId, traceFlags } = this.#span.spanContext();
      // Without an OpenTelemetry SDK, the ids are zeros.
      if (/[^0]/.test(traceId)) this.headers.traceparent = `00-${traceId}-${spanId}-0${traceFlags & 1}`;
    });
  }

  attempt({ hostname, port }: Endpoint): void {
    const server = { "server.address": hostname, "server.port": port };
    this.#record(() => {
      this.#span?.setAttributes(server);
      this.#span?.addEvent("attempt", { "kvstore.attempt": ++this.#attempts, ...server });
    });
  }

  /** Ends the span when the call has its result. */
  async around<T>(call: Promise<T>): Promise<T> {
    try {
      return await call;
    } catch (error) {
      this.#record(() => {
        this.#span?.setAttributes({ "error.type": error instanceof KvError ? error.code : "cancelled" });
        if (error instanceof KvError) this.#span?.setStatus({ code: errorStatus });
      });
      throw error;
    } finally {
      this.#record(() => this.#span?.end());
    }
  }

  #record(action: () => void): void {
    try {
      action();
    } catch (error) {
      this.#warn(`The tracer threw an exception: ${String(error)}`);
    }
  }
}
