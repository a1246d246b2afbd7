import { classOf } from "../platform.js";

export function groupBy<T, K>(items: Iterable<T>, keyOf: (item: T) => K): Map<K, T[]> {
  const groups = new Map<K, T[]>();
  for (const item of items) {
    const key = keyOf(item);
    const group = groups.get(key) ?? [];
    group.push(item);
    groups.set(key, group);
  }
  return groups;
}

/** Returns the item of a group that has exactly one. */
export function single<T>(group: T[] | undefined): T | undefined {
  return group?.length === 1 ? group[0] : undefined;
}

export function isObject(json: unknown): json is Record<string, unknown> {
  return classOf(json) === "Object";
}

export function entriesOf(json: unknown): [string, unknown][] {
  return isObject(json) ? Object.entries(json) : [];
}
