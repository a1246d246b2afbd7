import { builtin, classOf } from "./platform.js";

/** A key or a value. A string stands for its UTF-8 encoding. */
export type Bytes = string | Uint8Array;

// Jest's jsdom environment removes these classes from the global object.
const { TextEncoder, TextDecoder } = builtin("node:util") ?? globalThis;
const Buffer = builtin("node:buffer")?.Buffer;
const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export function isUint8Array(value: unknown): value is Uint8Array {
  return ArrayBuffer.isView(value) && classOf(value) === "Uint8Array";
}

function isAscii(text: string): boolean {
  return !/[\u0080-\uffff]/.test(text);
}

export function checkText(text: string): string {
  if (typeof text !== "string") throw new TypeError("Expected a string or a Uint8Array. Use putJson for objects.");
  if (!text.isWellFormed()) throw new TypeError("A string with an unpaired surrogate has no UTF-8 encoding.");
  return text;
}

/** Copies bytes that are used later, because the caller may reuse its buffer before then. */
export function copy(data: Bytes): string | Uint8Array<ArrayBuffer> {
  return isUint8Array(data) ? new Uint8Array(data) : checkText(data);
}

export function toBytes<Data extends Uint8Array>(data: string | Data): Data | Uint8Array<ArrayBuffer> {
  if (isUint8Array(data)) return data;
  // The encoder's result costs a native allocation, which V8 avoids for a short array.
  if (checkText(data).length <= 64 && isAscii(data)) {
    const bytes = new Uint8Array(data.length);
    for (let at = 0; at < data.length; at++) bytes[at] = data.charCodeAt(at);
    return bytes;
  }
  // Under jsdom, the encoder belongs to another realm than the application.
  return new Uint8Array(encoder.encode(data).buffer);
}

export function toText(data: Bytes): string {
  return typeof data === "string" ? data : decoder.decode(data);
}

/** Returns a decoder for text that arrives in pieces or is only displayed. It replaces malformed bytes. */
export function lenientDecoder(): { decode(bytes: Uint8Array, options?: { stream: boolean }): string } {
  return new TextDecoder();
}

/** Returns a string with one character per byte. Such strings compare in the order of keys. */
export function toBinary(data: Bytes): string {
  if (typeof data === "string" && isAscii(data)) return data;
  const bytes = toBytes(data);
  let binary = "";
  for (let at = 0; at < bytes.length; at += 8192) binary += String.fromCharCode(...bytes.subarray(at, at + 8192));
  return binary;
}

export function toBase64Url(data: Bytes): string {
  if (Buffer) return Buffer.from(isUint8Array(data) ? data : checkText(data)).toString("base64url");
  return btoa(toBinary(data)).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

/** The two members in which the HTTP API can return the bytes called `Name`. */
export type BytesMember<Name extends string> = Partial<Record<Name | `${Name}Base64`, string>>;

export function readBytes<Name extends string>(json: BytesMember<Name>, name: Name): Uint8Array {
  const base64 = json[`${name}Base64`];
  return base64 === undefined ? toBytes(json[name] ?? "") : Uint8Array.from(atob(base64), char => char.charCodeAt(0));
}
