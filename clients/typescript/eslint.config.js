import js from "@eslint/js";
import { defineConfig } from "eslint/config";
import typescript from "typescript-eslint";

export default defineConfig(
  { ignores: ["dist", "reference"] },
  js.configs.recommended,
  typescript.configs.strict,
  {
    files: ["src/**"],
    extends: [typescript.configs.recommendedTypeChecked],
    languageOptions: { parserOptions: { project: "tsconfig.json" } },
    // src/real-time.ts has the clocks and timers that an application's tests cannot fake.
    rules: { "no-restricted-globals": ["error", "performance", "setImmediate", "setInterval", "setTimeout"] },
  },
);
