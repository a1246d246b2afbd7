import { once } from "node:events";
import { createServer, type IncomingMessage, type RequestListener, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { onTestFinished } from "vitest";

/** Listens on a free loopback port until the test has finished, and returns HOST:PORT. */
export async function listen(server: Server): Promise<string> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Answers a new client's request for the nodes, so that a handler gets only the requests of the test. */
export function withoutDiscovery(handler: RequestListener): RequestListener {
  return (request, response) => void (request.url === "/v1/nodes" ? response.end("{}") : handler(request, response));
}

/** Lists nodes and checks the cluster's id as a node does. It answers each other request with a count. */
export class FakeNode {
  address = "";
  clusterId = "aa";
  listed: FakeNode[] = [];
  isDown = false;
  /** The id of the cluster that this one has taken over from. */
  predecessor: string | undefined;
  generation = 0;
  isStandby = false;
  readonly requests: IncomingMessage[] = [];

  static async start(count: number): Promise<FakeNode> {
    const node = new FakeNode();
    node.address = await listen(createServer((request, response) => {
      const refuse = (problem: object) => response.writeHead(409, { "Content-Type": "application/problem+json" })
        .end(JSON.stringify({ status: 409, code: "FAILED_PRECONDITION", ...problem }));
      node.requests.push(request);
      if (node.isDown) return request.socket.destroy();
      response.setHeader("KvStore-Cluster-Id", node.clusterId);
      response.setHeader("KvStore-Generation", node.generation);
      if ((request.headers["kvstore-cluster-id"] ?? node.clusterId) !== node.clusterId) {
        const detail = "this node belongs to another cluster, not the one that the request names";
        if (request.headers["kvstore-cluster-id"] === node.predecessor)
          response.setHeader("KvStore-Successor", node.clusterId);
        response.setHeader("KvStore-Other-Cluster", "1");
        return refuse({ detail });
      }
      if (node.isStandby && request.method !== "GET") return refuse({ reason: "STANDBY", detail: "" });
      const nodes = node.listed.map(({ address }) => ({ address }));
      const json = request.url === "/v1/nodes" ? { clusterId: node.clusterId, nodes } : { count, deleted: count };
      return response.end(JSON.stringify(json));
    }));
    return node;
  }
}
