/** The modules of Node.js that the client uses. They are loaded at run time, so that it also runs elsewhere. */
interface Builtins {
  "node:buffer": typeof import("node:buffer");
  "node:crypto": Pick<Crypto, "randomUUID">;
  "node:fs": typeof import("node:fs");
  "node:http": typeof import("node:http");
  "node:https": typeof import("node:https");
  "node:tls": typeof import("node:tls");
  "node:util": { TextEncoder: typeof TextEncoder; TextDecoder: typeof TextDecoder };
}

const { process } = globalThis as {
  process?: { env?: Record<string, string | undefined>; getBuiltinModule?: (name: string) => unknown };
};

/** Returns a module of Node.js, or undefined on another platform. */
export function builtin<Name extends keyof Builtins>(name: Name): Builtins[Name] | undefined {
  return process?.getBuiltinModule?.(name) as Builtins[Name] | undefined;
}

export function environmentVariable(name: string): string | undefined {
  return process?.env?.[name];
}

export function readFile(path: string): string {
  const files = builtin("node:fs");
  if (!files) throw new TypeError(`'${path}' cannot be read, because this platform has no module node:fs.`);
  return files.readFileSync(path, "utf8");
}

export function randomUuid(): string {
  return (builtin("node:crypto") ?? crypto).randomUUID();
}

/** Returns the name of a value's built-in class. Unlike `instanceof`, it works across realms, as under jsdom. */
export function classOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice(8, -1);
}
