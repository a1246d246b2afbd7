// Makes the SDK follow the fake timers of Vitest, which it otherwise ignores. Import this module before the SDK.
import { performance as real } from "node:perf_hooks";
import timers from "node:timers";
import { promisify } from "node:util";

const realNow = real.now.bind(real);
real.now = () => Object.is(performance, real) ? realNow() : performance.now();
const start = (...args: Parameters<typeof setTimeout>) => setTimeout(...args);
Object.assign(timers, {
  setTimeout: Object.assign(start, { [promisify.custom]: promisify(setTimeout) }),
  clearTimeout: (timer: NodeJS.Timeout) => clearTimeout(timer),
});
