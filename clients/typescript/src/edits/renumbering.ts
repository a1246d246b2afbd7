// Detects that an edit has given the id of one array element to another.
import { groupBy, single } from "./collections.js";
import type { Profile } from "./profile.js";

/** The old element for each new one. */
export type Pairs = Map<Profile, Profile>;

/** Whether only ids have changed, and no rearrangement explains that as well. */
export function isRenumberedInPlace(old: Profile[], current: Profile[]): boolean {
  if (old.length !== current.length || !old.every((each, at) => current[at]?.hasSameValues(each))) return false;

  const [oldIds, newIds] = [new Set(old.map(each => each.id)), new Set(current.map(each => each.id))];
  const hasNewIds = oldIds.size !== newIds.size || current.some(each => !oldIds.has(each.id));
  return hasNewIds && old.some(each => !old[0]?.hasSameValues(each));
}

/**
 * Returns the pairs with one name and two ids that share more values than the `pairs` of equal keys do. If all ids keep
 * their positions, the edit is a change in place.
 */
export function findRenumbered(old: Profile[], current: Profile[], pairs: Pairs): Pairs {
  const renumbered: Pairs = new Map();
  const keepsIds = old.slice(0, current.length).every((each, at) => each.id === current[at]?.id);
  if (keepsIds && old.length === current.length) return renumbered;

  const shared = new Map<Profile, number>();
  for (const [item, source] of pairs) shared.set(item, source.countShared(item)).set(source, source.countShared(item));
  const news = groupBy(current, each => each.name);
  const closesGap = keepsIds && current.length < old.length;
  const isPermutation = pairs.size === old.length && pairs.size === current.length;

  for (const [name, namesakes] of groupBy(old, each => each.name)) {
    const [source, item] = [single(namesakes), single(news.get(name))];
    if (!source || !item || !source.hasOtherId(item)) continue;

    const byId = Math.max(shared.get(item) ?? -1, shared.get(source) ?? -1);
    const byName = source.countShared(item);
    // A rank or a single status often passes from one element to the next, so the ids must confirm it.
    const isTelling = closesGap || (source.labels.length > 0 && (byName > 1 || isPermutation));
    if (isTelling && byId >= 0 && byId < byName) renumbered.set(item, source);
  }
  return renumbered;
}
