// Finds the values that `JSON.stringify` would silently turn into something else.
import { classOf } from "./platform.js";

const opaqueClasses = new Set(["Set", "Map", "Error"]);
const plainClasses = new Set(["Object", "Array", "Number", "String", "Boolean"]);

/**
 * Describes what the JSON of a member would lose, or returns undefined.
 * @param given The member as the program has it.
 * @param written The member after its `toJSON`, if it has one.
 */
export function lossOf(given: unknown, written: unknown): string | undefined {
  if (typeof written === "number") return Number.isFinite(written) ? undefined : `is ${written}`;
  if (written === null) return classOf(given) === "Date" ? "is an invalid Date" : undefined;
  if (typeof written !== "object" || Array.isArray(written) || Object.getPrototypeOf(written) === Object.prototype)
    return undefined;

  const kind = classOf(written);
  const hidesContent = !plainClasses.has(kind) && Object.keys(written).length === 0;
  if (hidesContent || opaqueClasses.has(kind) || ArrayBuffer.isView(written)) return `has the type ${kind}`;

  const getter = findPrivateGetter(written);
  return getter && `keeps '${getter}' in a private field`;
}

/** Returns a getter that works on the object, but not on a copy of its properties. */
function findPrivateGetter(object: object): string | undefined {
  let prototype = Object.getPrototypeOf(object) as object | null;
  const copy = Object.create(prototype, Object.getOwnPropertyDescriptors(object)) as object;

  // The last prototype is that of all objects.
  for (; prototype && Object.getPrototypeOf(prototype); prototype = Object.getPrototypeOf(prototype) as object | null) {
    for (const [name, descriptor] of Object.entries(Object.getOwnPropertyDescriptors(prototype)))
      if ("get" in descriptor && !canRead(copy, name) && canRead(object, name)) return name;
  }
  return undefined;
}

function canRead(object: object, name: string): boolean {
  try {
    Reflect.get(object, name);
    return true;
  } catch {
    return false;
  }
}
