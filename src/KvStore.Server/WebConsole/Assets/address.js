// The part of the address after "#/". Parameters are binary strings, so any key can be written with percent escapes.
import { toBinary } from "./format.js";

/** A plus sign, and a percent sign that starts no escape, stand for themselves. @param {string} hash */
export function parseAddress(hash) {
  const [path, query] = splitAt("?", hash.slice(2));
  const pairs = query.split("&").filter(Boolean).map(pair => splitAt("=", pair).map(decode));
  return { path, parameters: new URLSearchParams(pairs) };
}

/** @param {string} path @param {Record<string, string | number>} parameters Empty values are omitted. */
export function addressOf(path, parameters = {}) {
  const query = Object.entries(parameters).filter(([, value]) => value !== "")
    .map(([name, value]) => `${encode(name)}=${encode(`${value}`)}`).join("&");
  return `#/${path}${query && `?${query}`}`;
}

/** The address that selects a key in its folder. @param {string} keyspace @param {string} key */
export const addressOfKey = (keyspace, key) => addressOf("keys", { keyspace, prefix: folderOf(key), from: key, key });

/** Returns the part of a key up to and including its last slash. @param {string} key */
export const folderOf = key => key.slice(0, key.lastIndexOf("/") + 1);

/** @param {string} separator @param {string} text @returns {[string, string]} */
function splitAt(separator, text) {
  const [first = "", ...rest] = text.split(separator);
  return [first, rest.join(separator)];
}

/** @param {string} text */
const decode = text =>
  toBinary(text).replace(/%([0-9a-f]{2})/gi, (_, digits) => String.fromCharCode(parseInt(digits, 16)));

/** @param {string} binary */
const encode = binary => binary.replace(/[^\w./:@~-]/g,
  byte => `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`);
