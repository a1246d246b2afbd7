import json
import math
import threading
from collections.abc import Awaitable, Callable

from . import _clock
from ._call import Call
from ._errors import KvError
from ._process import ProcessState, log
from ._response import Response
from ._settings import Endpoint, parse_endpoints

_INTERVAL = 60


class Discovery:
    """Learns the cluster's id and its nodes. It has no timer, because only a client that is in use needs them."""

    def __init__(self, send: Callable[[Call], Awaitable[Response]]) -> None:
        self.cluster_id: str | None = None
        """The first id that a node has reported, or its successor's. Other clusters refuse requests that carry it."""
        self._send = send

    def refresh_if_due(self, process: ProcessState, source: Endpoint) -> None:
        """Asks a node that has just answered. No call waits for the result."""
        # Once the main thread has finished, as in `atexit`, no thread can be started.
        if _clock.now() >= process.discovery_due_at and threading.main_thread().is_alive():
            process.discovery_due_at = _clock.after(_INTERVAL)
            process.runtime.cancel_discovery = process.runtime.start(self._refresh(process, source))

    def follow(self, process: ProcessState, refused: str | None, successor: str) -> None:
        """Adopts the id of a promoted standby, unless another request has already replaced the refused id."""
        if self.cluster_id == refused:
            log.warning("Cluster %s has taken over from cluster %s.", successor, refused)
            self.cluster_id = successor
            process.learn([])
            process.discovery_due_at = -math.inf

    async def _refresh(self, process: ProcessState, source: Endpoint) -> None:
        known = {endpoint.url: endpoint for endpoint in process.endpoints}
        listed = [known.get(node.url, node) for node in await self._list_nodes(source)]
        # Without a known address in the list, the client is behind a load balancer or NAT, which it must not bypass.
        if any(node.url in known for node in listed):
            # A failover to an unreachable address would take long enough to lose a lease, so new ones are tried first.
            process.learn([node for node in listed if node.url in known or await self._list_nodes(node)])

    async def _list_nodes(self, endpoint: Endpoint) -> list[Endpoint]:
        """Returns no nodes if this one is unreachable, belongs to another cluster, or is too old to have the route."""
        try:
            listing = json.loads((await self._send(Call("nodes", "GET", "nodes", endpoint=endpoint))).content)
            nodes = parse_endpoints(",".join(node["address"] for node in listing["nodes"]), endpoint.has_tls)
            self.cluster_id = self.cluster_id or listing["clusterId"]
            return nodes if listing["clusterId"] == self.cluster_id else []
        except (KvError, OSError, ValueError, KeyError, TypeError) as error:
            log.debug("%s did not list the nodes of its cluster: %r", endpoint.url, error)
            return []
