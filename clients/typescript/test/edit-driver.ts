// Makes the edits of tests/edits/README.md with the SDK in the folder RELEASE beside this file.
// usage: node edit-driver.js RELEASE
import { argv, stdin } from "node:process";
import { createInterface } from "node:readline";

interface Part {
  parts: Part[];
}

interface Plan {
  reuse: number | null;
  fields: object;
  parts: Plan[];
}

interface Request {
  stored: object;
  isMutable: boolean;
  plan: Plan;
}

/** The members that all releases have. A transaction reads its own writes, so it needs no server until it commits. */
interface Transaction {
  get(key: string): Promise<{ text: string }>;
  putJson(key: string, value: object): void;
  editJson(key: string, edit: (record: Part) => Part, options: object): Promise<unknown>;
}

const key = "record";
const declared = ["id", "line", "item", "status", "count"];
const sdk = await import(`./${argv[2]}/transaction.js`) as { Transaction: new () => Transaction };

function parse(json: Part): Part {
  const fields = Object.entries(json).filter(([name]) => declared.includes(name));
  return { ...Object.fromEntries(fields), parts: json.parts.map(parse) };
}

function walk(part: Part): Part[] {
  return [part, ...part.parts.flatMap(walk)];
}

function build(plan: Plan, originals: Part[], isMutable: boolean): Part {
  if (plan.reuse !== null && !isMutable) return originals[plan.reuse];

  const parts = plan.parts.map(child => build(child, originals, isMutable));
  return plan.reuse === null ? { ...plan.fields, parts } : Object.assign(originals[plan.reuse], plan.fields, { parts });
}

async function run({ stored, isMutable, plan }: Request): Promise<string> {
  const transaction = new sdk.Transaction();
  transaction.putJson(key, stored);

  try {
    await transaction.editJson(key, record => build(plan, walk(record), isMutable), { codec: { parse } });
  } catch (refusal) {
    return JSON.stringify(String(refusal));
  }
  return (await transaction.get(key)).text;
}

for await (const line of createInterface(stdin)) console.log(await run(JSON.parse(line)));
