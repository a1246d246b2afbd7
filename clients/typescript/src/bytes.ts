/** A key or a value. A string stands for its UTF-8 encoding. */
export type Bytes = string | Uint8Array;

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export function toBytes(data: Bytes): Uint8Array {
  if (data instanceof Uint8Array) return data;
  if (typeof data !== "string") throw new TypeError("Expected a string or a Uint8Array. Use putJson for objects.");
  if (!data.isWellFormed()) throw new TypeError("A string with an unpaired surrogate has no UTF-8 encoding.");
  return encoder.encode(data);
}

export function toText(data: Bytes): string {
  return typeof data === "string" ? data : decoder.decode(data);
}

/** Returns a string with one character per byte. Such strings compare in the order of keys. */
export function toBinary(data: Bytes): string {
  const bytes = toBytes(data);
  let binary = "";
  for (let at = 0; at < bytes.length; at += 8192) binary += String.fromCharCode(...bytes.subarray(at, at + 8192));
  return binary;
}

export function toBase64Url(data: Bytes): string {
  return btoa(toBinary(data)).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

export function toJson(value: unknown): string {
  const json = JSON.stringify(value) as string | undefined;
  if (json === undefined) throw new TypeError(`A value of type ${typeof value} has no JSON form.`);
  return json;
}

/** The two members in which the HTTP API can return the bytes called `Name`. */
export type BytesMember<Name extends string> = Partial<Record<Name | `${Name}Base64`, string>>;

export function readBytes<Name extends string>(json: BytesMember<Name>, name: Name): Uint8Array {
  const base64 = json[`${name}Base64`];
  return base64 === undefined ? toBytes(json[name] ?? "") : Uint8Array.from(atob(base64), char => char.charCodeAt(0));
}

/** Converts a request to the JSON of the HTTP API, in which bytes and big integers are strings. */
export function toWire(request: unknown): unknown {
  if (typeof request === "bigint") return request.toString();
  // JSON would turn NaN into null, which the server reads as an absent limit or bound.
  if (typeof request === "number" && !Number.isSafeInteger(request))
    throw new RangeError(`${request} is not a safe integer. Use a bigint for large numbers.`);
  if (typeof request !== "object" || request === null) return request;
  if (Array.isArray(request)) return request.map(toWire);
  return Object.fromEntries(Object.entries(request).map(([name, member]: [string, unknown]) => {
    if (member instanceof Uint8Array) return [`${name}Base64`, btoa(toBinary(member))];
    return [name, name === "mergePatch" || name === "jsonPatch" ? member : toWire(member)];
  }));
}
