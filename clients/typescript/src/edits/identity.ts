// Follows the objects of a model through an edit.
import { parseVerbatim } from "../json.js";
import { classOf } from "../platform.js";
import { groupBy, single } from "./collections.js";
import { JsonNode } from "./json-node.js";

/** Returns the tree of a model's JSON, in which each node has the object that it was written from. */
export function trace(value: unknown, encoded: string): JsonNode {
  const root = new JsonNode(parseVerbatim(encoded));
  attach(root, value);
  return root;
}

/** Gives each part that is still the same object its origin. An object that had two places has none. */
export function linkOrigins(before: JsonNode, after: JsonNode): void {
  const places = groupBy(before.walk().filter(node => node.instance), node => node.instance);

  for (const node of after.walk()) {
    const origin = single(places.get(node.instance));
    if (origin && node !== after) {
      node.origin = origin;
      origin.isReused = true;
    }
  }
}

function attach(node: JsonNode, value: unknown): void {
  if (!node.isContainer || typeof value !== "object" || value === null) return;
  node.instance = value;
  for (const [name, member] of node.members) attach(member, contentOf(value, name));

  const contents = ["Array", "Set"].includes(classOf(value)) ? [...value as Iterable<unknown>] : [];
  // A codec may write the elements in another order.
  if (contents.length === node.items.length && node.items.every((item, at) => agrees(item, contents[at])))
    node.items.forEach((item, at) => attach(item, contents[at]));
}

/** False if a scalar of the object differs from the JSON. */
function agrees(node: JsonNode, value: unknown): boolean {
  if (typeof value === "object" && value !== null)
    return [...node.members].every(([name, member]) => agrees(member, contentOf(value, name)));

  if (typeof value === "number" || typeof value === "bigint") {
    const written = Number(node.text);
    return Number.isNaN(written) || written === Number(value);
  }
  return value === null || typeof value !== typeof node.json || value === node.json;
}

function contentOf(value: object, name: string): unknown {
  return classOf(value) === "Map" ? (value as Map<unknown, unknown>).get(name) : Reflect.get(value, name);
}
