import { toText, type Bytes } from "./bytes.js";
import { Decimal, isDecimal, parseJson, stringifyJson } from "./json.js";
import { classOf } from "./platform.js";

/** Checks and converts JSON values. A zod schema is a codec. */
export interface Codec<T> {
  /** Converts parsed JSON to a value, and throws if the JSON is not valid. */
  parse: (json: unknown) => T;
  /** Converts a value to the JSON that is stored. By default, the value itself is stored. */
  encode?: (value: T) => unknown;
}

export interface CodecOptions<T> {
  codec?: Codec<T>;
}

/** A part of zod's error. `errors` has the issues of each option of a union. */
interface Issue {
  path?: PropertyKey[];
  expected?: string;
  errors?: Issue[][];
}

const time = /^\d{4}-\d\d-\d\d(T\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)?)?$/;

/** @internal */
export function encodeJson<T>(value: T, codec: Codec<T> | undefined): string {
  try {
    return stringifyJson(codec?.encode ? codec.encode(value) : value);
  } catch (cause) {
    if (!codec || (cause as Error | undefined)?.name !== "ZodEncodeError") throw cause;
    // zod cannot reverse a transform. The value itself can be stored if the transform leaves it as it is.
    const text = stringifyJson(value);
    if (sortedJson(decodeJson(text, codec, () => "The value")) === sortedJson(value)) return text;
    throw new TypeError("The schema's transform would change this value when it is read back, and zod cannot reverse "
      + "a transform. Use z.codec with decode and encode instead.", { cause });
  }
}

/**
 * @param subject Returns the start of an error message, which names the key or the job.
 * @internal
 */
export function decodeJson<T>(data: Bytes, codec: Codec<T> | undefined, subject: () => string): T {
  let json: unknown;
  try {
    json = parseJson(toText(data));
  } catch (cause) {
    throw new SyntaxError(`${subject()} is not valid JSON.`, { cause });
  }
  try {
    return codec ? parse(codec, json) : json as T;
  } catch (cause) {
    throw new TypeError(`${subject()} was refused by its codec: ${String(cause)}`, { cause });
  }
}

/** JSON has no type for a date, and a number's type here depends on its digits. zod's issues name the wanted type. */
function parse<T>(codec: Codec<T>, json: unknown): T {
  try {
    return codec.parse(json);
  } catch (error) {
    const issues = (error as { issues?: unknown } | undefined)?.issues;
    const root = [json];
    if (!Array.isArray(issues) || convertAll(root, [0], issues as Issue[]) === 0) throw error;
    return codec.parse(root[0]);
  }
}

/** Converts the values that the issues concern, and returns their number. */
function convertAll(root: object, base: PropertyKey[], issues: Issue[]): number {
  let count = 0;
  for (const { path = [], expected, errors = [] } of issues) {
    const steps = [...base, ...path];
    // The first option of a union for which a conversion helps decides the types.
    if (errors.some(option => convertAll(root, steps, option) > 0)) count++;
    const name = steps.pop() as PropertyKey;
    const parent = steps.reduce<unknown>((value, step) => Reflect.get(Object(value) as object, step), root);
    const converted = convert(Reflect.get(Object(parent) as object, name), expected);
    if (converted !== undefined && Reflect.set(parent as object, name, converted)) count++;
  }
  return count;
}

/** A `bigint` is never rounded to a `number`, because it is likely to be an id. */
function convert(value: unknown, expected: string | undefined): unknown {
  if (expected === "number" && isDecimal(value)) return Number(value);
  if (expected === "bigint" && Number.isInteger(value) && Math.abs(value as number) < 1e21)
    return BigInt(`${value as number}`);
  if (expected === "Decimal" && ["number", "bigint"].includes(typeof value)) return new Decimal(`${value as number}`);
  const match = expected === "date" && typeof value === "string" ? time.exec(value) : null;
  // `Date` would turn February 30 into a day of March.
  if (!match || new Date(match[0].slice(0, 10)).getUTCDate() !== Number(match[0].slice(8, 10))) return undefined;
  // A time without an offset is UTC, as it is for an index.
  return new Date(match[1] && !match[3] ? `${match[0]}Z` : match[0]);
}

function sortedJson(value: unknown): string {
  const sort = (json: unknown): unknown => Array.isArray(json) ? json.map(sort) : classOf(json) !== "Object" ? json
    : Object.fromEntries(Object.entries(json as object).sort(([one], [other]) => one < other ? -1 : 1)
      .map(([name, member]) => [name, sort(member)]));
  return stringifyJson(sort(parseJson(stringifyJson(value))));
}
