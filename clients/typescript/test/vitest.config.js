export default {
  test: { include: ["*.test.ts"], globalSetup: "shared-node.ts", testTimeout: 180_000, maxWorkers: 2, cache: false },
};
