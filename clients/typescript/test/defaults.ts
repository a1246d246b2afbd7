// The commands of driver.ts for the manual's simplest examples, which pass no option.
import type { Client, Lock } from "@kvstore/client";

export function defaultCommands(client: () => Client) {
  async function putFenced(name: string, value: string, held: Lock) {
    await client().put(name, value, { fence: held.fence });
    await held[Symbol.asyncDispose]();
  }

  return {
    async put_with_default_lease(key: string) {
      const lease = await client().lease();
      await client().put(key, "here", { lease: lease.id });
      const entry = await client().get(key);
      await lease[Symbol.asyncDispose]();
      return entry?.text;
    },
    put_with_default_lock: async (name: string, value: string) => putFenced(name, value, await client().lock(name)),
    put_as_default_leader: async (name: string, value: string) =>
      putFenced(name, value, await client().election(name).campaign(value)),

    async complete_default_job(queue: string) {
      const job = await client().queue(queue).take();
      await job?.complete();
      return job?.text;
    },
    async work_default_job(queue: string) {
      const stop = new AbortController();
      let seen = "";
      await client().queue(queue).work(job => {
        seen = job.text;
        stop.abort();
      }, { signal: stop.signal });
      return seen;
    },
    async complete_default_run(name: string, id: string) {
      const scheduler = client().scheduler(name);
      await scheduler.schedule(id, { cron: "0 3 * * *" });
      await scheduler.runNow(id);

      const run = await scheduler.take();
      await run?.complete();
      return run?.id;
    },

    async first_default_change(prefix: string) {
      for await (const { entry } of await client().watch({ prefix })) return [entry.keyText, entry.text];
      return undefined;
    },
  };
}
