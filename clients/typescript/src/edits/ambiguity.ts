// Finds the elements of an edited array whose fate the JSON leaves open, because two different edits explain it.
import { stringifyJson } from "../json.js";
import { groupBy } from "./collections.js";
import type { Matching } from "./matching.js";
import type { Profile } from "./profile.js";
import { Removals } from "./removals.js";
import { Rivals } from "./rivals.js";

/** An element is also unclear if it could be mistaken for an unclear one. */
export function unclearElements(matching: Matching): Set<Profile> {
  const doubtful = [...new Rivals(matching).contested(), ...new Removals(matching).possiblyChanged()];
  const keys = new Set(doubtful.map(each => each.key));
  return new Set([...matching.untracedOld.filter(each => keys.has(each.key)), ...confusedTwins(matching)]);
}

/** The JSON cannot show which of several equal elements was added, removed or moved. */
function confusedTwins(matching: Matching): Profile[] {
  const kept = matching.current.flatMap(each => matching.sources.get(each) ?? []);
  const isReordered = kept.some((each, rank) => each.position < (kept[rank - 1]?.position ?? 0));
  const continued = new Set(kept);
  const hasSameLength = matching.old.length === matching.current.length;
  const news = groupBy(matching.untracedNew, each => each.node.text);

  return [...groupBy(matching.untracedOld, each => each.node.text)].flatMap(([text, twins]) => {
    const copies = news.get(text)?.length ?? 0;
    const remaining = twins.filter(each => continued.has(each)).length;
    const allStay = matching.isInPlace && remaining === twins.length && (hasSameLength || copies >= twins.length);
    if (allStay || remaining === 0) return [];

    const mayBeConfused = twins.length > 1 && (copies < twins.length || isReordered);
    const differ = (): boolean => new Set(twins.map(each => stringifyJson(each.node.stored))).size > 1;
    return copies > twins.length || (mayBeConfused && differ()) ? twins : [];
  });
}
