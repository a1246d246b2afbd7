/** The modules of Node.js that the client uses. They are loaded at run time, so that it also runs elsewhere. */
interface Builtins {
  "node:buffer": typeof import("node:buffer");
  "node:crypto": Pick<Crypto, "randomUUID">;
  "node:dns": typeof import("node:dns");
  "node:fs": typeof import("node:fs");
  "node:net": typeof import("node:net");
  "node:os": typeof import("node:os");
  "node:perf_hooks": typeof import("node:perf_hooks");
  "node:timers": typeof import("node:timers");
  "node:tls": typeof import("node:tls");
  "node:util": { TextEncoder: typeof TextEncoder; TextDecoder: typeof TextDecoder };
}

const { process } = globalThis as {
  process?: {
    env?: Record<string, string | undefined>; platform?: string; getBuiltinModule?: (name: string) => unknown;
  };
};

/** Returns a module of Node.js, or undefined on another platform. */
export function builtin<Name extends keyof Builtins>(name: Name): Builtins[Name] | undefined {
  return process?.getBuiltinModule?.(name) as Builtins[Name] | undefined;
}

/** The module for `readUptime`. Deno would ask the user for a permission to read the uptime. */
let system = process?.platform === "linux" && !("Deno" in globalThis) ? builtin("node:os") : undefined;

/** Returns the milliseconds since a Linux machine has booted, including its sleep, or undefined if they are unknown. */
export function readUptime(): number | undefined {
  try {
    return system && system.uptime() * 1000;
  } catch {
    // A sandbox can deny the call.
    return system = undefined;
  }
}

export function environmentVariable(name: string): string | undefined {
  return process?.env?.[name];
}

/** Reads UTF-8, or the encoding that a byte order mark declares. Errors contain no part of the file. */
export function readFile(path: string): string {
  const files = builtin("node:fs");
  if (!files) throw new TypeError(`'${path}' cannot be read, because this platform has no module node:fs.`);
  const bytes = files.readFileSync(path);
  const mark = bytes.toString("hex", 0, 2);
  const isUtf16 = (mark === "fffe" || mark === "feff") && bytes.length % 2 === 0;
  const text = isUtf16 ? (mark === "feff" ? bytes.swap16() : bytes).toString("utf16le") : bytes.toString("utf8");
  if (text.includes("\0") || !(isUtf16 || builtin("node:buffer")?.isUtf8(bytes)))
    throw new TypeError(`'${path}' is neither UTF-8, nor UTF-16 with a byte order mark. Save it as UTF-8.`);
  return text.replace(/^\uFEFF/, "");
}

export function randomUuid(): string {
  return (builtin("node:crypto") ?? crypto).randomUUID();
}

/** Returns the name of a value's built-in class. Unlike `instanceof`, it works across realms, as under jsdom. */
export function classOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice(8, -1);
}
