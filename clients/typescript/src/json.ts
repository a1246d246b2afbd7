import { lossOf } from "./losses.js";
import { classOf, randomUuid } from "./platform.js";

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

/** An object in a value that is being written. */
interface Place {
  member: unknown;
  holder: object;
  name: string;
}

/** Starts the strings that stand for exact numbers while `JSON` works. Stored text cannot guess it. */
let marker: string | undefined;

/** Like `JSON.parse`, but a number that would be rounded becomes a `bigint` if it is an integer, or a `Decimal`. */
export function parseJson(text: string): unknown {
  return /\d[\d.]{15}|\d[eE][+-]?\d{3}/.test(text) ? parseNumbers(text, fitsNumber) : JSON.parse(text);
}

/**
 * Like `parseJson`, but each number is written back with the same text, including trailing zeros.
 * @internal
 */
export function parseVerbatim(text: string): unknown {
  return parseNumbers(text, token => `${Number(token)}` === token);
}

function parseNumbers(text: string, mayRound: (token: string) => boolean): unknown {
  const rounded: unknown = JSON.parse(text);
  const mark = marker ??= randomUuid();
  const marked = text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g,
    token => token.startsWith('"') || mayRound(token) ? token : `"${mark}${token}"`);
  return marked.length === text.length ? rounded : JSON.parse(marked, (_, value: unknown) => {
    if (typeof value !== "string" || !value.startsWith(mark)) return value;
    const digits = value.slice(mark.length);
    return isInteger(digits) ? BigInt(digits) : new Decimal(digits);
  });
}

/**
 * Like `JSON.stringify`, but a `bigint` or a `Decimal` becomes a JSON number with all its digits. Throws a `TypeError`
 * that names the member if JSON would lose it, as it does a `Set`, a `Map` or `NaN`.
 */
export function stringifyJson(value: unknown): string {
  const mark = marker ??= randomUuid();
  const places: Place[] = [];

  const json = JSON.stringify(value, function (this: Record<string, unknown>, name, member: unknown) {
    if (typeof member === "string" || typeof member === "boolean") return member;
    if (typeof member === "bigint") return `${mark}${member}`;
    if (isDecimal(member)) return `${mark}${member.decimal}`;

    const loss = lossOf(member === null ? this[name] : member, member);
    if (loss) {
      throw new TypeError(`${pathOf(this, name, places)} ${loss}, which JSON cannot represent. Convert it, for example `
        + "with toJSON or a codec. See the upgrade steps of 0.10.0.");
    }
    if (typeof member === "object") places.push({ member, holder: this, name });
    return member;
  }) as string | undefined;
  if (json === undefined) throw new TypeError(`A value of type ${typeof value} has no JSON form.`);
  return json.includes(mark) ? json.replace(new RegExp(`"${mark}([^"]+)"`, "g"), "$1") : json;
}

/** @internal */
export function isDecimal(value: unknown): value is Decimal {
  return typeof value === "object" && classOf(value) === "Number" && "decimal" in (value as object);
}

function pathOf(holder: object, name: string, places: Place[]): string {
  const outer = places.filter(place => place.member === holder).at(-1);
  if (!outer) return "$";
  return pathOf(outer.holder, outer.name, places) + (Array.isArray(holder) ? `[${name}]` : `.${name}`);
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
