import type * as Dns from "node:dns";
import type { LookupFunction } from "node:net";
import { monotonicNow } from "./real-time.js";
import { waitFor } from "./time.js";

/** How long after its start a lookup is awaited, if there is an earlier answer. */
const refreshWaitMaxMs = 200;

type Outcome = Dns.LookupAddress[] | NodeJS.ErrnoException;

interface Host {
  /** The result of the last successful lookup. */
  addresses?: Dns.LookupAddress[];
  running?: Lookup;
}

interface Lookup {
  /** Resolves to the host's addresses after the lookup, or to its error if the host has never had any. */
  finished: Promise<Outcome>;
  beganAt: number;
}

/**
 * Finds the addresses for each new connection, so that slow DNS delays only the first one.
 *
 * Every connection starts a lookup, because addresses change. If the lookup fails or is slow, the connection uses the
 * last addresses, and a late answer serves the next connection. That includes the failure "no such name", which glibc
 * also reports for an outage of DNS if another source of names follows it in nsswitch.conf.
 */
export class HostResolver {
  readonly #dns: typeof Dns;
  readonly #hosts = new Map<string, Host>();
  #isClosed = false;

  constructor(dns: typeof Dns) {
    this.#dns = dns;
  }

  /** The option `lookup` of a socket. */
  readonly lookup: LookupFunction = (name, { all }, callback) => {
    void this.#resolve(name).then(outcome => {
      // Each request changes the message of its error, so requests must not share one.
      if (!Array.isArray(outcome)) callback(Object.assign(new Error(outcome.message), outcome), []);
      else if (all) callback(null, outcome);
      else callback(null, outcome[0]?.address ?? [], outcome[0]?.family);
    });
  };

  /**
   * Makes the first lookups early, because a failover could otherwise outlast a lease. They run in turn, because
   * Node.js has only two threads for the lookups of the whole process. It never rejects.
   */
  async prefetch(names: string[]): Promise<void> {
    for (const name of names)
      if (!this.#isClosed && !this.#hosts.get(name)?.addresses) await this.#refresh(name).finished;
  }

  /** Stops prefetching, because a lookup keeps the process running. */
  close(): void {
    this.#isClosed = true;
  }

  async #resolve(name: string): Promise<Outcome> {
    const earlier = this.#hosts.get(name)?.addresses;
    const { finished, beganAt } = this.#refresh(name);
    if (!earlier) return await finished;
    return await waitFor(finished, beganAt + refreshWaitMaxMs - monotonicNow()) ?? earlier;
  }

  /** Starts a lookup, or returns the one that is running. */
  #refresh(name: string): Lookup {
    const host = this.#hosts.get(name) ?? {};
    this.#hosts.set(name, host);
    return host.running ??= {
      beganAt: monotonicNow(),
      finished: this.#lookUp(name).then(outcome => {
        delete host.running;
        if (Array.isArray(outcome)) host.addresses = outcome;
        return host.addresses ?? outcome;
      }),
    };
  }

  #lookUp(name: string): Promise<Outcome> {
    // A socket's own lookup has this hint, except on Windows.
    const hints = process.platform === "win32" ? 0 : this.#dns.ADDRCONFIG;
    return new Promise<Outcome>(resolve =>
      this.#dns.lookup(name, { all: true, hints }, (error, addresses) => resolve(error ?? addresses)))
      .catch((error: unknown) => error as Error);
  }
}
