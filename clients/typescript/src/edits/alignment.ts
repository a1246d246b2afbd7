// Finds the stored form of each element that a model has read.
import { stringifyJson } from "../json.js";
import { classOf } from "../platform.js";
import { entriesOf, groupBy } from "./collections.js";

/**
 * Returns the stored elements in the order of the model, which a set changes, or undefined if they cannot be matched.
 * An element is recognized by the values that the model has written exactly as they are stored.
 * @param distinct The number of different elements in `before`.
 */
export function align(stored: unknown[], before: unknown[], distinct: number): unknown[] | undefined {
  if (stored.length !== before.length) return undefined;
  const paths = new Map<string, number>();
  const [storedTraits, modelTraits] =
    [stored.map(item => traitsOf(item, -1, paths)), before.map(item => traitsOf(item, -1, paths))];
  const excess = new Map<string, number>();
  for (const trait of storedTraits.flat()) excess.set(trait, (excess.get(trait) ?? 0) + 1);
  for (const trait of modelTraits.flat()) excess.set(trait, (excess.get(trait) ?? 0) - 1);
  const signatureOf = (traits: string[]): string => traits.filter(trait => excess.get(trait) === 0).sort().join();
  const placesOf = (traits: string[][]) => groupBy(traits.keys(), at => signatureOf(traits[at] ?? []));
  const [candidates, wanted] = [placesOf(storedTraits), placesOf(modelTraits)];
  const order = before.map(() => -1);
  for (const [signature, places] of wanted)
    places.forEach((at, rank) => order[at] = candidates.get(signature)?.[rank] ?? -1);
  // Elements with one signature are paired in order, which is unfounded if the model has another order.
  return order.includes(-1) || (wanted.size < distinct && order.some((source, at) => source !== at))
    ? undefined : order.map(source => stored[source]);
}

/** Returns each scalar in a value with the number that `paths` gives to its path. */
function traitsOf(json: unknown, path: number, paths: Map<string, number>): string[] {
  if (Array.isArray(json)) return json.flatMap(item => traitsOf(item, path, paths));
  if (classOf(json) !== "Object") return [`${path}:${stringifyJson(json)}`];
  return entriesOf(json).flatMap(([name, member]) => {
    const inner = paths.get(`${path}/${name}`) ?? paths.size;
    paths.set(`${path}/${name}`, inner);
    return traitsOf(member, inner, paths);
  });
}
