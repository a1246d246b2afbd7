// Finds the stored members that a model does not declare.
import { entriesOf } from "./collections.js";

/** The message is an undeclared member that the edit could lose, or give to the wrong element. */
export class UnclearElementError extends Error {}

export function requireDeclared(stored: unknown[], before: unknown[]): void {
  const declared = groupMembers(before);
  for (const [name, members] of groupMembers(stored)) {
    const known = declared.get(name) ?? [];
    if (members.length > known.length) throw new UnclearElementError(name);
    requireDeclared(members, known);
  }
}

/** Groups the members of objects by name, also within arrays. A null counts as absent. */
function groupMembers(values: unknown[]): Map<string, unknown[]> {
  const members = values.flat(Infinity).flatMap(entriesOf).filter(([, member]) => member !== null);
  const groups = new Map(members.map(([name]) => [name, [] as unknown[]]));
  for (const [name, member] of members) groups.get(name)?.push(member);
  return groups;
}
