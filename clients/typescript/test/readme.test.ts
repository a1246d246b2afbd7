import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";

const require = createRequire(import.meta.url);
const fileOf = (name: string, path: string) => join(require.resolve(`${name}/package.json`), "..", path);

test("the service of the README passes its test", async () => {
  const cwd = mkdtempSync(join(import.meta.dirname, "readme-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const readme = readFileSync(fileOf("@kvstore/client", "README.md"), "utf8");
  for (const [, name, code] of readme.matchAll(/^```ts\n\/\/ (\S+)\n([^]*?)^```/gm))
    writeFileSync(join(cwd, name), code);
  writeFileSync(join(cwd, "vitest.config.js"), "export default { test: { cache: false } };");
  const { stdout } = await promisify(execFile)(process.execPath, [fileOf("vitest", "vitest.mjs"), "run"], { cwd });
  expect(stdout).toContain("1 passed");
});
