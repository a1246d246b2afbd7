// Runs the closed loop of JobBench.cs on BullMQ, and prints the number of jobs and the seconds that they took.
// usage: NODE_PATH=DIRECTORY_WITH_BULLMQ node bullmq.js PORT WORKERS SECONDS
// With 0 seconds, it only writes the backlog, which the measured runs keep at its size.
const { Queue, Worker } = require("bullmq");

const [port, workers, seconds] = process.argv.slice(2).map(Number);
const connection = { host: "127.0.0.1", port };
const queue = new Queue("jobs", { connection });
const add = () => queue.add("job", "x".repeat(100), { removeOnComplete: true });

const writeBacklog = () => Promise.all(Array.from({ length: 16 * workers }, add));

async function measure() {
  let completed = 0;
  const worker = new Worker("jobs", async () => void await add(), { connection, concurrency: workers });
  worker.on("completed", () => completed++).on("failed", (_, error) => { throw error; });
  await worker.waitUntilReady();
  const start = performance.now();
  await new Promise(resolve => setTimeout(resolve, seconds * 1000));
  await worker.close();
  console.log(completed, (performance.now() - start) / 1000);
}

void (seconds === 0 ? writeBacklog() : measure()).then(() => queue.close());
