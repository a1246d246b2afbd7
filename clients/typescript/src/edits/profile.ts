import type { JsonNode } from "./json-node.js";

const reference = /(^id|Id|[a-z]ID|_id)$/;
/** A program leaves these values in a member that it has not set, so they identify nothing. */
const blanks = new Set(["null", "0", '""', '"00000000-0000-0000-0000-000000000000"']);

/** The numbers of the paths in one record, which keep the values of profiles short. */
export type Paths = Map<string, number>;

/** Describes an array element by the values that a copy of it would keep. Each value is a scalar with its path. */
export class Profile {
  /** The element's own id, which is not among the values. It is empty if the element has none. */
  readonly id: string;
  readonly values = new Set<string>();
  /** The values that are neither blank nor Boolean. */
  readonly significant: string[] = [];
  /** The texts and references outside nested arrays, in the order of the members. */
  readonly labels: string[] = [];
  /** The id, or else all labels. It is empty if the element has neither. */
  readonly key: string;
  /** The labels, or else all values as one. */
  readonly names: string[];
  /** The first text usually says what an element is, and the later ones describe its state. */
  readonly name: string;

  constructor(readonly node: JsonNode, paths: Paths) {
    const id = [...node.members].find(([name]) => name.toLowerCase() === "id")?.[1];
    this.id = id && !blanks.has(id.text) ? id.text : "";

    for (const child of node.isContainer ? node.children : [node])
      if (child !== id) this.#collect(child, -1, paths, node.members.size > 0);

    this.key = this.id ? `id:${this.id}` : [...this.labels].sort().join();
    this.name = this.labels[0] ?? [...this.values].sort().join();
    this.names = this.labels.length > 0 ? this.labels : [this.name];
  }

  get position(): number {
    return Number(this.node.step);
  }

  /** Whether an ordinary change can leave nothing by which to recognize the element. */
  get isAnonymous(): boolean {
    return this.labels.length === 0 || this.values.size === 1;
  }

  hasOtherId(other: Profile): boolean {
    return this.id !== "" && other.id !== "" && this.id !== other.id;
  }

  hasSameValues(other: Profile): boolean {
    return this.values.size === other.values.size && this.countShared(other) === this.values.size;
  }

  countShared(other: Profile): number {
    return [...this.values].filter(value => other.values.has(value)).length;
  }

  /** One shared label weighs more than any number of other values. */
  resemblance(other: Profile): number {
    return this.labels.filter(label => other.values.has(label)).length * 2 ** 26 + this.countShared(other);
  }

  #collect(node: JsonNode, parentPath: number, paths: Paths, mayLabel: boolean): void {
    const name = typeof node.step === "string" ? node.step : "";
    const path = paths.get(`${parentPath}/${name}`) ?? paths.size;
    paths.set(`${parentPath}/${name}`, path);
    const isReference = mayLabel && reference.test(name);

    if (node.isContainer && !isReference) {
      for (const child of node.children) this.#collect(child, path, paths, mayLabel && !child.isElement);
    } else if (node.json !== null) {
      const value = `${path}:${node.text}`;
      this.values.add(value);
      if (blanks.has(node.text) || typeof node.json === "boolean") return;

      this.significant.push(value);
      if (isReference || (mayLabel && typeof node.json === "string")) this.labels.push(value);
    }
  }
}
