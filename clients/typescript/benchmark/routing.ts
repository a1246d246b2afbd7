// Alternates gets and puts of random tenants, while tools/bench counts the calls that the nodes forward.
// usage: node routing.js CONNECTION_STRING CALLS
import { argv } from "node:process";
import { Client } from "../src/index.js";

const tenants = 256;
const client = new Client(argv[2]);
for (let call = 0; call < Number(argv[3]); call++) {
  const key = `users/${Math.floor(Math.random() * tenants).toString(16).padStart(2, "0")}/routed`;
  await (call % 2 === 0 ? client.get(key) : client.put(key, "value"));
}
await client.close();
