// Makes the SDK follow the fake timers of Vitest, which it otherwise ignores. Import this module before the SDK.
import { performance as real } from "node:perf_hooks";
import timers from "node:timers";

const realNow = real.now.bind(real);
real.now = () => Object.is(performance, real) ? realNow() : performance.now();
Object.assign(timers, {
  setTimeout: (...args: Parameters<typeof setTimeout>) => setTimeout(...args),
  clearTimeout: (timer: NodeJS.Timeout) => clearTimeout(timer),
});
