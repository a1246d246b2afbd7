// Runs the commands of the scenarios in tests/clients with this SDK. harness/drivers.py there has the protocol.
import { once } from "node:events";
import os from "node:os";
import { createInterface } from "node:readline";
import {
  Client, Decimal, formatDuration, KvError, parseDuration, parseTupleKey, tenantField, tupleKey, type Change,
  type Entry, type IndexField, type IndexFilter, type Job, type Leader, type Leadership, type Lease, type Lock,
  type ReadOptions, type TupleElement, type Update, type Watch,
} from "@kvstore/client";
import { defaultCommands } from "./defaults.js";
import { iteratorCommands } from "./iterators.js";
import { openTransactionCommands } from "./open-transactions.js";

/** The named arguments of all commands. Times are seconds. */
interface Options {
  timeout?: number; attempt_timeout?: number | null; keyspace?: string; authority?: string; user?: string;
  password?: string; revision?: number; ttl?: number; keep_ttl?: boolean; lease?: string; limit?: number;
  fence?: { lock: string; token: number }; consistency?: ReadOptions["consistency"]; reverse?: boolean; cursor?: string;
  page_size?: number;
  note?: string; throws?: boolean; after?: string; wait?: number; delay?: number; max_attempts?: number;
  retry_delay?: number; deliveries?: number; time_zone?: string; runs_all?: boolean;
}

const longTtl = 600;
const ms = (seconds?: number | null) => seconds === undefined || seconds === null ? undefined : seconds * 1000;
const hex = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString("hex");
const toFence = ({ fence }: Options) => fence && { lock: fence.lock, token: BigInt(fence.token) };

const tupleElements: Record<string, (text: string) => TupleElement> = {
  bool: text => text === "true", date: date => ({ date }), double: text => ({ double: Number(text) }),
  uuid: uuid => ({ uuid }), integer: BigInt, decimal: decimal => ({ decimal }), string: String,
  time: time => /\.\d{4}/.test(time) ? { time } : new Date(time), bytes: text => Buffer.from(text, "hex"),
};

class Order {
  constructor(readonly item: string, readonly count: number) {}
}

async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}

/** Advances the uptime and the wall clock, but no timer, as a sleep does. */
function sleepMachine(seconds: number): void {
  const [uptime, now] = [os.uptime, Date.now];
  os.uptime = () => uptime() + seconds;
  Date.now = () => now() + seconds * 1000;
}

function dataCommands(client: () => Client) {
  return {
    put: (key: string, value: string, options: Options) => client().put(key, value, {
      ifRevision: options.revision === undefined ? undefined : BigInt(options.revision), ttlMs: ms(options.ttl),
      keepTtl: options.keep_ttl, lease: options.lease, fence: toFence(options),
    }),
    get: async (key: string, { consistency }: Options) => (await client().get(key, { consistency }))?.text,
    get_many: async (keys: string[]) => (await client().getMany(keys)).map(entry => entry?.text),
    delete: (key: string) => client().delete(key),
    delete_atomically: async (prefix: string) => void await client().commit({ then: [{ delete: { prefix } }] }),
    delete_in_steps: (prefix: string, options: Options) =>
      client().deleteInSteps({ prefix }, { fence: toFence(options) }),
    delete_all_in_steps: () => client().deleteInSteps({ all: true }),
    delete_between: async (start: string, end: string) =>
      void await client().commit({ then: [{ delete: { start, end } }] }),
    ttl_of: (key: string) => client().get(key).then(entry => entry?.ttlMs && entry.ttlMs / 1000),
    set_ttl: (key: string, ttl?: number) => client().setTtl(key, ms(ttl) ?? null),
    increment: (key: string) => client().increment(key),
    start_in_order: (key: string, calls: string[], numbers: number[]) => Promise.all(calls.map((call, at) =>
      call === "put" ? client().put(key, `${numbers[at]}`).then(revision => revision > 0n)
      : call === "increment" ? client().increment(key, numbers[at])
      : call === "delete" ? client().delete(key)
      : call === "set_ttl" ? client().setTtl(key, numbers[at] * 1000)
      : client().get(key).then(entry => entry?.text))),
    reserve: (key: string, max: number) => client().update(key, { increment: 1, max }).then(entry => entry.text),
    merge: (key: string, mergePatch: object) => client().update(key, { mergePatch }).then(() => client().getJson(key)),
    scan: async (prefix: string, { limit, reverse, page_size: pageSize }: Options) =>
      (await collect(client().scan({ prefix }, { limit, reverse, pageSize }))).map(entry => entry.keyText),
    async page(prefix: string, limit: number, { cursor }: Options) {
      const page = await client().page({ prefix }, { limit, cursor });
      return [page.entries.map(entry => entry.keyText), page.cursor];
    },
    count: (prefix: string) => client().count({ prefix }),
    prefixes: async (prefix: string) => (await collect(client().prefixes(prefix))).map(each => `${Buffer.from(each)}`),
    async store_and_read(keyHex: string) {
      const [kv, key] = [client(), Buffer.from(keyHex, "hex")];
      await kv.put(key, key);
      const [entry, [listed]] = [await kv.get(key), await collect(kv.scan({ prefix: key }, { limit: 1 }))];
      return [hex(entry?.value), hex(listed?.key), hex((await kv.getMany([key]))[0]?.value)];
    },
    create_keyspace: (name: string) => client().createKeyspace(name),
    drop_keyspace: (name: string) => client().dropKeyspace(name),
    acquire_permit: async (name: string, limit: number) =>
      (await client().acquirePermits(name, { limit, windowMs: 8e12 })).granted,

    tuple_key: (type: string, text: string) => tupleKey("n", tupleElements[type](text)),
    encode_again: (key: string) => tupleKey(...parseTupleKey(key)),
    copy_json: async (source: string, target: string) => client().putJson(target, await client().getJson(source)),
    put_json_keeping_ttl: (key: string, value: number) => client().putJson(key, value, { keepTtl: true }),
    async add_to_order(key: string) {
      const codec = { parse: (json: unknown) => new Order((json as Order).item, (json as Order).count) };
      const order = await client().getJson(key, { codec });
      if (order) await client().putJson(key, new Order(order.item, order.count + 1), { codec });
      return order instanceof Order;
    },

    async sell(key: string, amount: number) {
      const { succeeded, results } = await client().commit({
        if: [{ key, op: "ge", integer: amount }],
        then: [{ update: { key, increment: -amount } }],
        else: [{ get: { key } }],
      });
      return [succeeded, results[0]?.entries[0]?.text];
    },
    transfer: (source: string, target: string, options: Options) => client().transaction(async tx => {
      tx.putJson(source, (await tx.getJson<number>(source) ?? 0) - 1);
      tx.putJson(target, (await tx.getJson<number>(target) ?? 0) + 1);
      if (options.note) tx.put(options.note, "");
    }, { fence: toFence(options) }),
    edit_keeping_ttl: (key: string) =>
      client().transaction(async tx => tx.putJson(key, (await tx.getJson<number>(key) ?? 0) + 1, { keepTtl: true })),
    empty_transaction: () => client().transaction(() => "result"),
    scan_own_writes: (prefix: string, reverse: boolean) => client().transaction(async tx => {
      tx.delete(`${prefix}1`);
      tx.put(`${prefix}25`, "new");
      const entries = await tx.scan({ prefix }, { limit: 2, reverse });
      return [...entries.map(entry => entry.keyText), (await tx.get(`${prefix}25`))?.text];
    }),
    read_with_interference: (key: string, until: number) => client().transaction(async tx => {
      const value = await tx.getJson<number>(key) ?? 0;
      if (value < until) await client().increment(key);
      return value;
    }),
    count_attempts: (keys: [string, ...string[]]) => {
      let attempts = 0;
      return client().transaction(async tx => {
        for (const key of keys) await tx.get(key);
        tx.put(keys[0], "");
        return ++attempts;
      });
    },
    count_with_phantom: (prefix: string, least: number) => client().transaction(async tx => {
      const { length } = await tx.scan({ prefix });
      if (length === 0) await client().put(`${prefix}phantom`, "");
      if (length < least) throw new RangeError("too few");
      return length;
    }),
    put_and_enqueue: (name: string, value: string, { throws }: Options) => client().transaction(tx => {
      tx.put(name, value);
      tx.enqueue(name, value);
      if (throws) throw new RangeError("abandoned");
    }),
  };
}

function indexCommands(client: () => Client) {
  const keysOf = (entries: Entry[]) => entries.map(entry => entry.keyText);
  const text = (bytes: Uint8Array | undefined) => `${Buffer.from(bytes ?? [])}`;
  return {
    create_index: async (prefix: string, name: string, fields: IndexField[], unique: boolean) =>
      (await client().index(prefix, name).create({ fields, unique })).state,
    create_tenant_index: (prefix: string, name: string, segments: number, subprefix: string) =>
      client().index(prefix, name)
        .create({ fields: [tenantField({ segments, subprefix }), { pointer: "/login" }], unique: true })
        .then(({ fields: [field] }) => [field.type, field.segments, field.subprefix]),
    list_indexes: async (start: string) => (await client().indexes(start)).map(({ prefix, name, state, failure }) =>
      [text(prefix), name, state, failure && [failure.key, failure.otherKey].map(text).sort()]),
    verify_index: (prefix: string, name: string) => client().index(prefix, name).verify()
      .then(({ recordsChecked, entriesChecked, problemCount }) => [recordsChecked, entriesChecked, problemCount]),
    drop_index: (prefix: string, name: string) => client().index(prefix, name).drop(),
    find: async (prefix: string, name: string, value: string) =>
      (await client().index(prefix, name).find(value))?.keyText,
    query_index: async (prefix: string, name: string, where: IndexFilter, limit: number, reverse: boolean) =>
      keysOf(await collect(client().index(prefix, name).query(where, { limit, reverse }))),
    async page_index(prefix: string, name: string, where: IndexFilter, limit: number, cursor?: string) {
      const page = await client().index(prefix, name).page(where, { limit, cursor });
      return [keysOf(page.entries), page.cursor];
    },
    count_index: (prefix: string, name: string, where: IndexFilter) => client().index(prefix, name).count(where),
    violation_of: (key: string, value: string) => client().put(key, value).then(() => undefined, (error: unknown) => {
      if (error instanceof KvError && error.reason === "UNIQUE_VIOLATION") return [error.index, error.indexValues];
      throw error;
    }),
    replace_team_member: (prefix: string) => client().transaction(async tx => {
      tx.delete(`${prefix}old`);
      tx.putJson(`${prefix}new`, { team: "red" });
      const team = tx.index(prefix, "team");
      const [entries, count] = [await collect(team.query({ eq: "red" })), await team.count({ eq: "red" })];
      if (count === 2) await client().putJson(`${prefix}phantom`, { team: "red" });
      return [keysOf(entries.filter(entry => entry.json<{ team: string }>().team === "red")), count];
    }),
  };
}

/** The commands for records that the SDKs share. tests/clients/records.json describes their fields. */
function recordCommands(client: () => Client) {
  const schema = async () => {
    const { z } = await import("zod");
    const decode = (text: string) => parseDuration(text);
    const lines = z.array(z.object({ item: z.string(), count: z.number() }));
    return z.object({
      netTotal: z.instanceof(Decimal), serialNumber: z.bigint(), issuedAt: z.date(),
      dueDate: z.iso.date().nullish(),
      paymentTerm: z.codec(z.string(), z.number(), { decode, encode: formatDuration }), customerId: z.uuid(),
      state: z.enum(["Open", "PastDue"]),
      // The model sorts the lines that it reads, so that their order can differ from the stored one.
      lines: z.codec(lines, lines,
        { decode: read => read.sort((one, other) => one.item.localeCompare(other.item)), encode: all => all }),
    }).partial();
  };
  const updateOf = (key: string, kind: string, operand: never): Update => ({
    numbered: { numberedPut: { prefix: `${key}/`, value: operand } }, min: { keepMin: operand },
    max: { keepMax: operand }, increment: { increment: operand, min: 0, max: 10 }, patch: { jsonPatch: operand },
  })[kind] ?? { mergePatch: operand };
  return {
    codecs: () => ["zod"],
    async rewrite_record(key: string) {
      const codec = await schema();
      await client().putJson(key, await client().getJson(key, { codec }) ?? {}, { codec });
    },
    edit_record: async (key: string, _: string, items: (string | null)[], count: number) =>
      undefined !== await client().editJson(key, invoice => {
        const { lines = [] } = invoice;
        invoice.lines = items.map(item =>
          lines.find(line => line.item === item) ?? { item: item ?? lines[0].item, count });
      }, { codec: await schema() }),
    async edit_each(key: string, edits: [stored: string, edited: string][]) {
      const { z } = await import("zod");
      const number = z.number().optional();
      const codec = z.object({
        id: number, line: number, item: z.string().optional(), productId: number, count: number,
        get maker() { return codec.optional(); },
        get parts() { return z.array(codec).optional(); },
      });
      return client().transaction(async tx => {
        const replies = [];
        for (const [stored, edited] of edits) {
          tx.put(key, stored);
          const refusal = await tx.editJson(key, () => codec.parse(JSON.parse(edited)), { codec })
            .then(() => null, (error: Error) => error.message);
          replies.push([(await tx.get(key))?.text, refusal]);
        }
        return replies;
      });
    },
    async store_awkward_values(key: string) {
      const replies = [];
      const values = { coins: new Set([100]), rates: new Map([["a", 100]]), rate: NaN };
      for (const [member, value] of Object.entries(values)) {
        const outcome = await client().putJson(key, { [member]: value })
          .then(async () => (await client().get(key))?.text, (error: Error) => error.message);
        replies.push([member, outcome]);
      }
      return replies;
    },
    update_twice: (key: string, kind: string, operands: never[]) =>
      client().transaction(tx => operands.forEach(operand => tx.update(key, updateOf(key, kind, operand)))),
    increment_with_ttl: (key: string, keepTtl: boolean) => client().increment(key, 1, { keepTtl }),
    create_strict_index: (prefix: string, name: string) => client().index(prefix, name)
      .create({ fields: [{ pointer: "/email", fold: true, required: true }], unique: true })
      .then(({ fields: [field] }) => [field.fold, field.required]),
    count_left_out: async (prefix: string, name: string) =>
      (await client().index(prefix, name).verify()).recordsLeftOut,
  };
}

function coordinationCommands(client: () => Client, held: Map<string, Watch | Lease | Lock | Job>) {
  const [changes, leaders] = [new Map<string, AsyncIterator<Change>>(), new Map<string, AsyncIterator<unknown>>()];
  const [cancellation, stop] = [new AbortController(), new AbortController()];
  const hold = <T extends Watch | Lease | Lock | Job>(name: string, value: T): T => (held.set(name, value), value);
  const release = (name: string) => held.get(name)?.[Symbol.asyncDispose]();
  const complete = (queue: string, job: Job) => job.complete(tx => tx.update(`${queue}/done`, { increment: 1 }));
  return {
    release,
    cancel: () => cancellation.abort(),
    lost: (name: string) => (held.get(name) as Lease).signal.aborted,
    sleep_machine: sleepMachine,
    notices_sleep(name: string, seconds: number) {
      const lost = once((held.get(name) as Lock).signal, "abort", { signal: AbortSignal.timeout(20_000) });
      sleepMachine(seconds);
      return lost.then(() => true, () => false);
    },

    async watch(prefix: string, { after }: Options) {
      const watch = hold(prefix, await client().watch({ prefix }, { after, previous: true }));
      changes.set(prefix, watch[Symbol.asyncIterator]());
    },
    async follow(prefix: string) {
      const watch = hold(prefix, await client().watch({ prefix }, { initial: true }));
      changes.set(prefix, watch[Symbol.asyncIterator]());
      return watch.initial.map(entry => [entry.keyText, entry.text]);
    },
    async next_change(prefix: string) {
      const change = (await changes.get(prefix)?.next())?.value as Change | undefined;
      return change && [change.type, change.entry.keyText, change.entry.text, change.previous?.text];
    },
    async next_cause(prefix: string) {
      const change = (await changes.get(prefix)?.next())?.value as Change | undefined;
      return change && [change.type, change.cause];
    },
    resume_token: (prefix: string) => (held.get(prefix) as Watch).resumeToken,
    close_watch: release,

    lease: async (name: string, { ttl = longTtl }: Options) => hold(name, await client().lease({ ttlMs: ms(ttl) })).id,
    lease_near: async (key: string) => hold(key, await client().lease({ ttlMs: ms(longTtl), nearKey: key })).id,
    lock: async (name: string, { ttl = longTtl, wait }: Options) =>
      hold(name, await client().lock(name, { ttlMs: ms(ttl), waitMs: ms(wait), signal: cancellation.signal })).fence,
    campaign: async (name: string, { ttl = longTtl }: Options) =>
      hold(name, await client().election(name).campaign("first", { ttlMs: ms(ttl) })).fence,
    proclaim: (name: string, value: string) => (held.get(name) as Leadership).proclaim(value),
    async next_leader(name: string) {
      if (!leaders.has(name)) leaders.set(name, client().election(name).observe()[Symbol.asyncIterator]());
      const leader = (await leaders.get(name)?.next())?.value as Leader | undefined;
      return leader && `${Buffer.from(leader.value)}`;
    },

    enqueue: (queue: string, payload: string, { delay }: Options) =>
      client().queue(queue).enqueue(payload, { notBefore: delay ? new Date(Date.now() + delay * 1000) : undefined }),
    count_jobs: (queue: string) => client().queue(queue).count(),
    queue_status: (queue: string) =>
      client().queue(queue).status().then(({ ready, delayed, deadLetters }) => [ready, delayed, deadLetters]),
    async take(queue: string, { ttl = longTtl, wait = 0, max_attempts, retry_delay }: Options) {
      const job = await client().queue(queue).take({
        ttlMs: ms(ttl), waitMs: ms(wait), maxAttempts: max_attempts, retryDelayMs: ms(retry_delay),
        maxRetryDelayMs: 86_400_000, signal: cancellation.signal,
      });
      return job && { ...hold(queue, job).fence, payload: job.text, attempt: job.attempt };
    },
    complete: (queue: string) => complete(queue, held.get(queue) as Job),
    fail: (queue: string, reason: string) => (held.get(queue) as Job).fail(reason),
    async work(queue: string, { deliveries, max_attempts: maxAttempts }: Options) {
      const seen: [string, number][] = [];
      await client().queue(queue).work(async job => {
        if (seen.push([job.text, job.attempt]) === deliveries) stop.abort();
        if (job.text === "flaky" && job.attempt === 1) throw new Error("flaky");
        if (job.text === "caught") await job.complete(() => { throw new Error("no ink"); }).catch(() => undefined);
        else if (job.text !== "plain") await complete(queue, job);
      }, { signal: stop.signal, ttlMs: ms(longTtl), retryDelayMs: 1, maxAttempts, onError: () => undefined });
      return seen;
    },
    stop_work: () => stop.abort(),
    dead_letters: async (queue: string) => (await collect(client().queue(queue).deadLetters()))
      .map(({ id, text, attempts, reason }) => [id, text, attempts, reason]),
    retry_dead_letter: (queue: string, id: string) => client().queue(queue).retryDeadLetter(id),
    delete_dead_letter: (queue: string, id: string) => client().queue(queue).deleteDeadLetter(id),
    retry_dead_letters: (queue: string) => client().queue(queue).retryDeadLetters(),
    delete_dead_letters: (queue: string) => client().queue(queue).deleteDeadLetters(),
  };
}

function jobCommands(client: () => Client, held: Map<string, Watch | Lease | Lock | Job>) {
  const [stop, ttlMs] = [new AbortController(), ms(longTtl)];
  return {
    create_keyspace_with_shared_locks: (name: string) => client().createKeyspace(name, { ownLocks: false }),
    drop_keyspace_keeping_grants: (name: string) => client().dropKeyspace(name, { keepGrants: true }),
    work_without_awaiting: (queue: string, deliveries: number) => client().queue(queue).work(job => {
      if (--deliveries === 0) stop.abort();
      void job.complete(async tx => {
        await tx.get(queue);
        if (job.text === "bad") throw new Error("no ink");
        tx.update(`${queue}/done`, { increment: 1 });
      });
    }, { signal: stop.signal, ttlMs, maxAttempts: 1, onError: () => undefined }),

    try_enqueue: (queue: string, id: string, payload: string, { delay }: Options) => client().queue(queue)
      .tryEnqueue(id, payload, { notBefore: delay ? new Date(Date.now() + delay * 1000) : undefined }),
    enqueue_in_transaction: (queue: string, id: string, payload: string) =>
      client().transaction(tx => (tx.put(queue, payload), tx.enqueue(queue, payload, { id }))),
    try_enqueue_in_transaction: (queue: string, ids: string[]) => client().transaction(async tx => {
      const added = [];
      for (const id of ids) added.push(await tx.tryEnqueue(queue, id, "job"));
      return added;
    }),
    async commit_job(queue: string, id: string, ifAbsent: boolean) {
      const enqueue = { queue, id, payload: "job", ifAbsent: ifAbsent || undefined };
      return (await client().commit({ then: [{ put: { key: queue, value: id } }, { enqueue }] })).results[1].id;
    },
    async complete_with_successors(queue: string, ids: string[]) {
      const added: boolean[] = [];
      await (held.get(queue) as Job).complete(async tx => {
        added.length = 0;
        for (const id of ids) added.push(await tx.tryEnqueue(queue, id, "job"));
      });
      return added;
    },
    cancel_job: (queue: string, id: string) => client().queue(queue).cancel(id),

    schedule: (name: string, id: string, cron: string, { time_zone: timeZone, runs_all }: Options) =>
      client().scheduler(name)
        .schedule(id, { cron, timeZone, missedRuns: runs_all ? "all" : undefined, maxAttempts: 1 })
        .then(next => next.getTime()),
    schedule_days: (name: string, id: string, cron: string, dayMatch: "both" | "either" | undefined) =>
      client().scheduler(name).schedule(id, { cron, dayMatch }).then(next => next.getTime()),
    schedule_states: async (name: string) =>
      (await collect(client().scheduler(name).jobs())).map(job => [job.cron, job.dayMatch, job.scheduleError]),
    scheduled_jobs: async (name: string) => (await collect(client().scheduler(name).jobs())).map(job =>
      [job.id, job.cron, job.timeZone, job.paused, job.nextRun.getTime(), job.lastRun?.getTime(), job.lastError]),
    schedule_once: async (name: string, id: string, at: number, payload: string) =>
      void await client().scheduler(name).schedule(id, { at: new Date(at), payload, maxAttempts: 1 }),
    failed_runs: async (name: string) => (await collect(client().scheduler(name).failures())).map(failure =>
      [failure.id, failure.text, failure.scheduledFor.getTime(), failure.attempts, failure.reason]),
    pause_job: (name: string, id: string) => client().scheduler(name).pause(id),
    resume_job: (name: string, id: string) => client().scheduler(name).resume(id),
    run_job_now: (name: string, id: string) => client().scheduler(name).runNow(id),
    delete_job: (name: string, id: string) => client().scheduler(name).delete(id),
    async take_run(name: string, { wait = 0 }: Options) {
      const run = await client().scheduler(name).take({ ttlMs, waitMs: ms(wait) });
      if (run) held.set(name, run);
      return run && { id: run.id, attempt: run.attempt, scheduled_for: run.scheduledFor.getTime() };
    },
    fail_run: (name: string, reason: string) => (held.get(name) as Job).fail(reason),
    async work_one_run(name: string) {
      let seen = "";
      await client().scheduler(name).work(run => {
        seen = run.id;
        stop.abort();
        return run.complete(tx => tx.update(`${name}/done`, { increment: 1 }));
      }, { signal: stop.signal, ttlMs });
      return seen;
    },
  };
}

function newCommands() {
  let kv: Client | undefined;
  const client = () => kv as Client;
  const held = new Map<string, Watch | Lease | Lock | Job>();
  const lines: string[] = [];
  const logger = { warn: (line: string) => void lines.push(line) };
  return {
    ...dataCommands(client),
    ...indexCommands(client),
    ...iteratorCommands(client),
    ...defaultCommands(client),
    ...recordCommands(client),
    ...coordinationCommands(client, held),
    ...jobCommands(client, held),
    ...openTransactionCommands(client),
    connect(endpoints: string[], { timeout, attempt_timeout, keyspace, authority, user, password = "" }: Options) {
      kv = new Client(endpoints, {
        timeoutMs: ms(timeout), attemptTimeoutMs: ms(attempt_timeout), keyspace, authorityFile: authority,
        credentials: user ? { name: user, password } : undefined, logger,
      });
    },
    connect_string: (text: string) => void (kv = new Client(text, { logger })),
    connect_environment(variable: string, text: string) {
      process.env[variable] = text;
      kv = new Client();
    },
    close: () => client().close(),
    async disconnect() {
      for (const each of held.values())
        await each[Symbol.asyncDispose]().catch((error: unknown) => {
          if ((error as KvError).code !== "LEASE_LOST") throw error;
        });
      await kv?.close();
    },
    logs: () => lines,
    async trace_put(endpoints: string[], key: string) {
      const spans: [string, object][] = [];
      const startSpan = (name: string, { attributes }: { attributes: object }) => ({
        spanContext: () => ({ traceId: "1".repeat(32), spanId: "2".repeat(16), traceFlags: 1 }),
        setAttributes: (more: object) => Object.assign(attributes, more),
        addEvent: (event: string, details: object) => Object.assign(attributes, { [event]: details }),
        setStatus: (status: object) => Object.assign(attributes, status),
        end: () => void spans.push([name, attributes]),
      });
      kv = new Client(endpoints, { timeoutMs: 120_000, tracer: { startSpan } });
      await kv.put(key, key);
      return spans;
    },
  };
}

function describe(error: unknown): object {
  if (error instanceof KvError) return {
    code: error.code, message: error.message, reason: error.reason, is_transient: error.isTransient,
    outcome_unknown: error.outcomeUnknown, current_value: error.currentValue,
  };
  const { name, message, stack } = error as Error;
  if (name === "RangeError" || name === "TypeError") return { code: "INVALID_ARGUMENT", message };
  return name === "AbortError" ? { code: "CANCELLED", message } : { code: "UNEXPECTED", message: stack };
}

interface Request { id: number; client: string; command: string; args: unknown[]; options: Options }

const clients = new Map<string, object>();

async function answer({ id, client, command, args, options }: Request): Promise<void> {
  const commands = clients.get(client) ?? newCommands();
  clients.set(client, commands);
  let reply: object;
  try {
    const run = Reflect.get(commands, command) as (...args: unknown[]) => unknown;
    reply = { id, result: await run(...args.map(arg => arg ?? undefined), options) };
  } catch (error) {
    reply = { id, error: describe(error) };
  }
  console.log(JSON.stringify(reply, (_, value: unknown) => typeof value === "bigint" ? Number(value) : value));
}

createInterface(process.stdin).on("close", () => process.exit()).on("line", line => {
  for (const request of [JSON.parse(line) as Request | Request[]].flat()) void answer(request);
});
