// A queue worker for the TypeScript SDK of the previous release. Any failed call ends the process.
import { Client } from "./typescript/index.js";

const kv = new Client(`${process.argv[2]};Timeout=60s`);
for (;;) {
  const job = await kv.queue("typescript").take();
  await job?.complete(async tx => tx.put(`done/${job.text}`, `${await kv.index("users/", "email").count({})} users`));
}
