import { checkText, isUint8Array, toText, type Bytes } from "./bytes.js";
import { classOf } from "./platform.js";

/**
 * A value in a tuple key. A number must be an integer, because integers, doubles and decimals do not sort among each
 * other. `date` is `YYYY-MM-DD`. `time` is an ISO 8601 time with an offset and up to seven decimal places. Use it for
 * a time that Python or .NET has written, because a `Date` drops everything after the milliseconds.
 */
export type TupleElement = string | boolean | number | bigint | Date | Uint8Array
  | { double: number } | { decimal: string } | { uuid: string } | { date: string } | { time: string };

const signBit = 1n << 63n;
const allBits = (1n << 64n) - 1n;

/** Returns a key that sorts by its values, and is a prefix of the keys that extend it. It equals .NET's `KvKey.Of`. */
export function tupleKey(name: string, ...elements: TupleElement[]): string {
  if (!name || name.includes("/")) throw new RangeError("The name of a tuple key must not be empty or contain '/'.");
  return checkText(`${name}/${elements.map(element => `${encode(element)}#`).join("")}`);
}

/** Returns the name and the values of a key. Integers are numbers and times are dates, unless that loses digits. */
export function parseTupleKey(key: Bytes): [string, ...TupleElement[]] {
  const text = toText(key);
  const slash = text.indexOf("/");
  try {
    const [name, elements] = [text.slice(0, slash), text.slice(slash + 1).split("#").slice(0, -1).map(decode)];
    if (tupleKey(name, ...elements) !== text) throw new RangeError("The values have a different encoding.");
    return [name, ...elements];
  } catch (cause) {
    throw new RangeError(`'${text}' is not a tuple key.`, { cause });
  }
}

function encode(value: TupleElement): string {
  if (typeof value === "boolean") return `b:${value}`;
  if (typeof value === "string") return `s:${value.replace(/[^&-\uffff]/g, char => `%${hex(char.charCodeAt(0))}`)}`;
  if (typeof value === "number" || typeof value === "bigint") {
    check(typeof value === "bigint" || Number.isSafeInteger(value), value, "a safe integer, a bigint or { double }");
    check(value >= -signBit && value <= allBits, value, "an integer of at most 64 bits");
    return `i:${encodeInteger(BigInt(value))}`;
  }
  check(typeof value === "object" && value !== null, value, "a value");
  if (isUint8Array(value)) return `x:${Array.from(value, hex).join("")}`;
  if (isDate(value)) return `t:${encodeTime(value.toISOString())}`;
  if ("double" in value) {
    check(!Number.isNaN(value.double), value.double, "a number");
    const bits = new BigUint64Array(Float64Array.of(value.double + 0).buffer)[0] as bigint;
    return `f:${(bits ^ (bits >= signBit ? allBits : signBit)).toString(16).padStart(16, "0")}`;
  }
  if ("decimal" in value) return `n:${encodeDecimal(value.decimal)}`;
  if ("uuid" in value) {
    check(/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(value.uuid), value.uuid, "a UUID with hyphens");
    return `g:${value.uuid.toLowerCase()}`;
  }
  if ("date" in value) {
    check(isUtcSecond(`${value.date}T00:00:00`), value.date, "YYYY-MM-DD in the years 1 to 9999");
    return `d:${value.date}`;
  }
  return `t:${encodeTime(value.time)}`;
}

/** Malformed text can decode to any value, because the caller encodes the value again and compares. */
function decode(element: string): TupleElement {
  const text = element.slice(2);
  switch (element[0]) {
    case "b": return text === "true";
    case "d": return { date: text };
    case "g": return { uuid: text };
    case "n": return { decimal: decodeDecimal(text) };
    case "s": return decodeURIComponent(text);
    case "t": return text.endsWith("0000Z") ? new Date(`${text.slice(0, 23)}Z`) : { time: text };
    case "x": return Uint8Array.from(text.match(/../g) ?? [], pair => parseInt(pair, 16));
    case "f": {
      const bits = BigInt(`0x${text}`);
      const { buffer } = BigUint64Array.of(bits ^ (bits >= signBit ? signBit : allBits));
      return { double: new Float64Array(buffer)[0] as number };
    }
    default: {
      const integer = decodeInteger(text);
      return Number.isSafeInteger(Number(integer)) ? Number(integer) : integer;
    }
  }
}

function encodeInteger(integer: bigint): string {
  const digits = `${integer < 0n ? -integer : integer}`;
  return integer < 0n
    ? String.fromCharCode(91 - digits.length) + complement(digits)
    : String.fromCharCode(96 + digits.length) + digits;
}

function decodeInteger(text: string): bigint {
  return text < "a" ? -BigInt(complement(text.slice(1))) : BigInt(text.slice(1));
}

function encodeDecimal(text: string): string {
  check(/^-?\d+(\.\d+)?$/.test(text), text, "a decimal number such as -1.25");
  const [whole = "", fraction = ""] = text.split(".");
  const places = fraction.replace(/0+$/, "");
  const [units, scale] = [BigInt(whole + places), 10n ** BigInt(places.length)];
  check(places.length <= 28 && units < 1n << 96n && -units < 1n << 96n, text, "a value of .NET's decimal type");
  const excess = (units % scale + scale) % scale;
  return encodeInteger((units - excess) / scale) + (places && `.${`${excess}`.padStart(places.length, "0")}`);
}

function decodeDecimal(text: string): string {
  const [floor = "", places = ""] = text.split(".");
  const units = decodeInteger(floor) * 10n ** BigInt(places.length) + BigInt(places);
  const digits = `${units < 0n ? -units : units}`.padStart(places.length + 1, "0");
  const point = digits.length - places.length;
  return `${units < 0n ? "-" : ""}${digits.slice(0, point)}${places && "."}${digits.slice(point)}`;
}

function encodeTime(text: string): string {
  const [, second = "", places = "", offset = ""] = /^(.{19})(?:\.(\d{1,7})0*)?(Z|[+-]\d\d:\d\d)$/.exec(text) ?? [];
  const utc = (new Date(second + offset).toJSON() as string | null)?.slice(0, -5) ?? "";
  check(isUtcSecond(second) && isUtcSecond(utc), text,
    "a time with an offset in the years 1 to 9999, such as 2026-03-01T12:00:00.123456+00:00");
  return `${utc}.${places.padEnd(7, "0")}Z`;
}

function isUtcSecond(text: string): boolean {
  return /^(?!0000)\d{4}-/.test(text) && new Date(`${text}Z`).toJSON() === `${text}.000Z`;
}

function isDate(value: unknown): value is Date {
  return classOf(value) === "Date";
}

function complement(digits: string): string {
  return digits.replace(/\d/g, digit => `${9 - Number(digit)}`);
}

function hex(byte: number): string {
  return byte.toString(16).toUpperCase().padStart(2, "0");
}

function check(isValid: boolean, value: unknown, expected: string): void {
  if (!isValid) throw new RangeError(`'${String(value)}' cannot be part of a tuple key. Expected ${expected}.`);
}
