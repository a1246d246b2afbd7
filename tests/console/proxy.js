// A reverse proxy on loopback. Like nginx with a bare proxy_pass, it adds no header that reveals it.
import { once } from "node:events";
import { createServer, request } from "node:http";

/** @param {string} target The origin of a node. @param {boolean} keepsHost Whether the browser's Host is forwarded. */
export async function startProxy(target, keepsHost) {
  const server = createServer((incoming, outgoing) => {
    const headers = { ...incoming.headers, ...keepsHost ? {} : { host: new URL(target).host } };
    const forwarded = request(`${target}${incoming.url}`, { method: incoming.method, headers }, response =>
      response.pipe(outgoing.writeHead(response.statusCode ?? 502, response.headers)));
    incoming.pipe(forwarded).on("error", error => outgoing.destroy(error));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");

  const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());
  return { origin: `http://127.0.0.1:${port}`, stop: () => server.close().closeAllConnections() };
}
