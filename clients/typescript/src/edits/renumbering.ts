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

/** Returns the pairs with one name and two ids that share more values than the `pairs` of equal keys do. */
export function findRenumbered(old: Profile[], current: Profile[], pairs: Pairs): Pairs {
  const shared = new Map<Profile, number>();
  for (const [item, source] of pairs) shared.set(item, source.countShared(item)).set(source, source.countShared(item));
  const news = groupBy(current, each => each.name);
  const keepsIds = old.slice(0, current.length).every((each, at) => each.id === current[at]?.id);

  const renumbered: Pairs = new Map();
  for (const [name, namesakes] of groupBy(old, each => each.name)) {
    const [source, item] = [single(namesakes), single(news.get(name))];
    if (!source || !item || !source.hasOtherId(item)) continue;

    const byId = Math.max(shared.get(item) ?? -1, shared.get(source) ?? -1);
    // Numbers often pass from one element to the next, as ranks do. They count only if ids have closed a gap.
    const isTelling = source.labels.length > 0 || (keepsIds && current.length < old.length);
    if (isTelling && byId >= 0 && byId < source.countShared(item)) renumbered.set(item, source);
  }

  // A single value, such as a status, can pass to another element without any exchange of elements.
  const places = new Set([...renumbered.keys()].map(each => each.position));
  const isExchange = [...renumbered.values()].every(each => places.has(each.position));
  const isSingle = [...renumbered.values()].every(each => each.isAnonymous);
  if (keepsIds && old.length === current.length && isSingle && !isExchange) renumbered.clear();
  return renumbered;
}
