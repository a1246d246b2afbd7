/**
 * The parts of Node.js that the client uses. They are declared here and loaded at run time, so that the client also
 * compiles, bundles and runs where Node.js is missing.
 */
interface Builtins {
  "node:buffer": { Buffer: { from(data: string | Uint8Array): { toString(encoding: "base64url"): string } } };
  "node:crypto": Pick<Crypto, "randomUUID">;
  "node:fs": { readFileSync(path: string, encoding: "utf8"): string };
  "node:http": HttpModule;
  "node:https": HttpModule;
  "node:tls": { createSecureContext(options: object): object };
  "node:util": { TextEncoder: typeof TextEncoder; TextDecoder: typeof TextDecoder };
}

export interface HttpModule {
  Agent: new (options: object) => Agent;
  request(options: object, onResponse: (response: IncomingMessage) => void): ClientRequest;
}

export interface Agent {
  createConnection(options: object, callback: (error: unknown) => void): unknown;
  destroy(): void;
}

interface ClientRequest {
  reusedSocket: boolean;
  on(event: "error", listener: (error: Error & { code?: string }) => void): void;
  end(body: string | Uint8Array | undefined): void;
  destroy(): void;
}

interface IncomingMessage extends AsyncIterable<Uint8Array> {
  statusCode: number;
  headers: Record<string, string | undefined>;
  on(event: "data", listener: (chunk: Uint8Array) => void): void;
  on(event: "end" | "error", listener: (error: Error) => void): void;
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
