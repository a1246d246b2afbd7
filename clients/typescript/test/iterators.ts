// The commands of driver.ts for iterators that stay open, so that a scenario can write between their pages.
import type { Client, Entry, ScanOptions } from "@kvstore/client";

export function iteratorCommands(client: () => Client) {
  let entries: AsyncGenerator<Entry, void>;
  const open = async (source: typeof entries) => ((await (entries = source).next()).value as Entry).keyText;
  return {
    open_scan: (prefix: string, options: ScanOptions) => open(client().scan({ prefix }, options)),
    open_query: (prefix: string, name: string) => open(client().index(prefix, name).query({})),
    async finish_iterator() {
      const keys: string[] = [];
      for await (const entry of entries) keys.push(entry.keyText);
      return keys;
    },
  };
}
