import { toText, type Bytes } from "./bytes.js";
import { classOf, randomUuid } from "./platform.js";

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

/** A JSON number with more digits than a `number` has, such as a decimal of .NET. Arithmetic rounds it. */
export class Decimal extends Number {
  /** The exact value, which `stringifyJson` writes. */
  readonly decimal: string;

  constructor(text: string) {
    super(text);
    if (!/^-?(0|[1-9]\d*)(\.\d+)?(e[+-]?\d+)?$/i.test(text)) throw new RangeError(`'${text}' is not a JSON number.`);
    this.decimal = text;
  }
}

/** Starts the strings that stand for exact numbers while `JSON` works. Stored text cannot guess it. */
let marker: string | undefined;

/** Like `JSON.parse`, but a number that would be rounded becomes a `bigint` if it is an integer, or a `Decimal`. */
export function parseJson(text: string): unknown {
  const rounded: unknown = JSON.parse(text);
  if (!/\d[\d.]{15}|\d[eE][+-]?\d{3}/.test(text)) return rounded;
  const mark = marker ??= randomUuid();
  const marked = text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g,
    token => token.startsWith('"') || fitsNumber(token) ? token : `"${mark}${token}"`);
  return marked.length === text.length ? rounded : JSON.parse(marked, (_, value: unknown) => {
    if (typeof value !== "string" || !value.startsWith(mark)) return value;
    const digits = value.slice(mark.length);
    return isInteger(digits) ? BigInt(digits) : new Decimal(digits);
  });
}

/** Like `JSON.stringify`, but a `bigint` or a `Decimal` becomes a JSON number with all its digits. */
export function stringifyJson(value: unknown): string {
  const mark = marker ??= randomUuid();
  const json = JSON.stringify(value, (_, member: unknown) => {
    if (typeof member === "bigint") return `${mark}${member}`;
    const isDecimal = typeof member === "object" && classOf(member) === "Number" && "decimal" in (member as object);
    return isDecimal ? `${mark}${(member as Decimal).decimal}` : member;
  }) as string | undefined;
  if (json === undefined) throw new TypeError(`A value of type ${typeof value} has no JSON form.`);
  return json.includes(mark) ? json.replace(new RegExp(`"${mark}([^"]+)"`, "g"), "$1") : json;
}

/** @internal */
export function encodeJson<T>(value: T, codec: Codec<T> | undefined): string {
  return stringifyJson(codec?.encode ? codec.encode(value) : value);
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
    return codec ? codec.parse(json) : json as T;
  } catch (cause) {
    throw new TypeError(`${subject()} was refused by its codec: ${String(cause)}`, { cause });
  }
}

function isInteger(token: string): boolean {
  return /^-?\d+$/.test(token);
}

/** Whether the token keeps its value if it is read as a `number` and written again. */
function fitsNumber(token: string): boolean {
  const number = Number(token);
  if (!Number.isFinite(number)) return false;
  return isInteger(token) ? Number.isSafeInteger(number) || `${number}` === token
    : significantDigits(`${number}`) === significantDigits(token);
}

function significantDigits(token: string): string {
  return /[1-9](\d*[1-9])?/.exec(token.replace(/e.*|\./gi, ""))?.[0] ?? "";
}
