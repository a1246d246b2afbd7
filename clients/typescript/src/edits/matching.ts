// Finds the element that each element of an edited array continues. docs/guide/records.md has the rules.
import { stringifyJson } from "../json.js";
import { groupBy, single } from "./collections.js";
import type { JsonNode } from "./json-node.js";

/** Whether an old element has reappeared elsewhere, and so is not the new one. */
type HasMoved = (old: JsonNode, successor: JsonNode) => boolean;

/** Pairs the elements before an edit with those after it. */
export class Matching {
  /** The old element for each new one. */
  readonly sources = new Map<JsonNode, JsonNode>();

  constructor(readonly old: JsonNode[], readonly current: JsonNode[], hasMoved: HasMoved) {
    this.#matchObjects();
    this.#matchUnchangedPositions();
    this.#matchIds();
    this.#matchValues();
    this.#matchOnlyChange(hasMoved);

    this.#dropContradictedIds();
    this.#dropShiftedValues();
  }

  gone(): JsonNode[] {
    const kept = new Set(this.sources.values());
    return this.old.filter(source => !kept.has(source));
  }

  added(): JsonNode[] {
    return this.current.filter(item => !this.sources.has(item) && !item.origin);
  }

  #matchObjects(): void {
    const own = new Set(this.old);
    for (const item of this.current) if (item.origin && own.has(item.origin)) this.sources.set(item, item.origin);
  }

  /** If only one position has changed, equal elements cannot have taken each other's places. */
  #matchUnchangedPositions(): void {
    if (this.old.length !== this.current.length) return;

    const unchanged = zip(this.old, this.current).filter(([source, item]) =>
      item.origin ? item.origin === source : !source.isReused && source.text === item.text);
    if (unchanged.length < this.old.length - 1) return;
    for (const [source, item] of unchanged) this.sources.set(item, source);
  }

  #matchIds(): void {
    const olds = groupBy(this.old, source => source.id);
    const gone = new Set(this.gone());
    const added = new Set(this.added());

    for (const [id, items] of groupBy(this.current, item => item.id)) {
      const item = single(items);
      const source = single(olds.get(id));
      if (id && item && source && added.has(item) && gone.has(source)) this.sources.set(item, source);
    }
  }

  #matchValues(): void {
    const copiesByText = groupBy(this.added(), item => item.text);
    const groups = [...groupBy(this.gone(), source => source.text)]
      .map(([text, twins]) => ({ twins, copies: copiesByText.get(text) ?? [] }))
      .filter(({ copies }) => copies.length > 0);
    for (const { twins, copies } of groups)
      for (const [source, item] of zip(twins, copies)) this.sources.set(item, source);

    // The JSON cannot show which of several equal elements was added, removed or moved.
    const order = this.current.flatMap(item => this.sources.get(item) ?? []).map(source => Number(source.step));
    const isReordered = order.some((position, rank) => position < (order[rank - 1] ?? 0));
    for (const { twins, copies } of groups) {
      const mayBeConfused = twins.length > 1 && (isReordered || twins.length !== copies.length);
      if (mayBeConfused && new Set(twins.map(twin => stringifyJson(twin.stored))).size > 1)
        for (const twin of twins) twin.requireDeclared();
    }
  }

  #matchOnlyChange(hasMoved: HasMoved): void {
    const source = single(this.gone());
    const item = single(this.added());
    if (this.old.length !== this.current.length || !source || !item) return;

    const isInPlace = source.step === item.step && !source.isReused;
    if (isInPlace && !mayBeReplaced(source, item) && !hasMoved(source, item)) this.sources.set(item, source);
  }

  /** An edit that passes the content of one id to another may have renumbered copies. */
  #dropContradictedIds(): void {
    const changed = new Map([...this.sources].filter(([item, old]) => !item.origin && item.content !== old.content));
    const vacated = [...this.gone().filter(source => !source.isReused), ...changed.values()];
    const oldContents = new Set(vacated.map(source => source.content));
    const newContents = new Set([...this.added(), ...changed.keys()].map(item => item.content));

    for (const [item, source] of changed)
      if (oldContents.has(item.content) || newContents.has(source.content)) this.sources.delete(item);
  }

  /** Among changes in place, a copy can get the former value of another element by chance. */
  #dropShiftedValues(): void {
    if (this.old.length !== this.current.length || this.added().length === 0) return;

    for (const [item, source] of this.sources)
      if (!item.origin && !item.id && item.step !== source.step) this.sources.delete(item);
  }
}

/** Whether an element has another id, or has several members of which none is unchanged. */
function mayBeReplaced(old: JsonNode, successor: JsonNode): boolean {
  if (old.id && successor.id) return old.id !== successor.id;

  const members = [...old.members].filter(([, member]) => member.json !== null);
  return members.length > 1 && members.every(([name, member]) => member.text !== successor.members.get(name)?.text);
}

export function zip(firsts: JsonNode[], seconds: JsonNode[]): [JsonNode, JsonNode][] {
  return firsts.flatMap((first, at): [JsonNode, JsonNode][] => seconds[at] ? [[first, seconds[at]]] : []);
}
