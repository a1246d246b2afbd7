import type { Matching } from "./matching.js";
import type { Profile } from "./profile.js";

/** Checks that the elements that are missing after an edit were removed, and not changed into the added ones. */
export class Removals {
  readonly #matching: Matching;
  /** The elements that are new, and those that are no retained objects, by position. */
  readonly #added: Map<number, Profile>;
  readonly #copies: Map<number, Profile>;
  readonly #hasShiftedCopies: boolean;
  readonly #keys: Set<string>;
  readonly #haveIds: boolean;
  readonly #gaps: Set<number | undefined>;
  readonly #gapValues: Set<string>;
  readonly #contents: Set<string>;
  /** A value that a remaining element has as well is no evidence. */
  readonly #common: Set<string>;
  readonly #newValues: Set<string>;

  constructor(matching: Matching) {
    const [added, copies] = [matching.added(), matching.untracedNew];
    this.#matching = matching;
    this.#added = new Map(added.map(each => [each.position, each]));
    this.#copies = new Map(copies.map(each => [each.position, each]));
    this.#hasShiftedCopies = copies.some(each => (matching.anchors.get(each) ?? each).position !== each.position);

    this.#keys = new Set(added.map(each => each.key).filter(key => key !== ""));
    this.#haveIds = added.every(each => each.id !== "");
    this.#gaps = new Set(added.map(each => matching.gaps.get(each)));
    this.#gapValues = new Set(added.flatMap(each => this.#valuesInGap(each)));
    this.#contents = new Set(added.map(each => this.#contentOf(each)));

    this.#common = new Set([...matching.sources.values()].flatMap(each => [...each.values]));
    this.#newValues = new Set(added.flatMap(each => [...each.values]).filter(value => !this.#common.has(value)));
  }

  possiblyChanged(): Profile[] {
    return this.#matching.gone().filter(old => this.#mayContinue(old));
  }

  #mayContinue(old: Profile): boolean {
    if (old.node.isReused) return false;
    if (this.#matching.renumbered.has(old) || this.#keys.has(old.key)) return true;
    if (this.#added.size === 0) return false;

    if (old.id && this.#haveIds) return this.#mayHaveNewId(old);
    return this.#sharesEvidence(old) || this.#mayHaveLeftNoEvidence(old);
  }

  /** Another id marks a new element, unless nothing else differs. */
  #mayHaveNewId(old: Profile): boolean {
    return this.#contents.has(this.#contentOf(old)) && old.significant.some(value => this.#newValues.has(value));
  }

  /** A new element often repeats a single value, such as a status, so that value counts only in the same gap. */
  #contentOf(element: Profile): string {
    return `${element.isAnonymous ? this.#matching.gaps.get(element) : ""}/${[...element.values].sort().join()}`;
  }

  #sharesEvidence(old: Profile): boolean {
    const successor = this.#copies.get(old.position);
    return old.significant.some(value => this.#newValues.has(value))
      || old.significant.some(value => successor?.values.has(value) && !this.#common.has(value))
      || this.#valuesInGap(old).some(value => this.#gapValues.has(value));
  }

  /** Whether the edit may have changed every value of the element. */
  #mayHaveLeftNoEvidence(old: Profile): boolean {
    const isReplaced = this.#added.has(old.position) && !this.#matching.hasShrunk;
    const mayHaveStayed = this.#gaps.has(this.#matching.gaps.get(old)) || this.#hasShiftedCopies;
    return isReplaced || old.labels.length === 0 || (old.isAnonymous && mayHaveStayed);
  }

  #valuesInGap(element: Profile): string[] {
    return [...element.values].map(value => `${this.#matching.gaps.get(element)}/${value}`);
  }
}
