import json
import math
import threading
from collections.abc import Awaitable, Callable
from concurrent.futures import Future

from . import _clock
from ._call import Call
from ._errors import KvError
from ._failures import unrelated_clusters_error
from ._process import ProcessState, log
from ._reply import Reply
from ._settings import Endpoint, parse_endpoints

_INTERVAL = 60
_STANDBY_INTERVAL = 2
_OTHER_SITE_WAIT = 0.5
"""How long a new client that has found a cluster waits for its other endpoints to answer."""
_STANDBY = -1
"""The generation of a cluster that has not been promoted."""
_TRIAL = -2
"""The generation of a standby that was promoted as a trial. It refuses every request that names a generation."""
_CLUSTER_ID = "KvStore-Cluster-Id"
_GENERATION = "KvStore-Generation"


class Discovery:
    """Learns the cluster's id and its nodes. It has no timer, because only a client that is in use needs them."""

    def __init__(self, send: Callable[[Call, float | None], Awaitable[Reply]], spreads: bool) -> None:
        """`send` takes a call and its time limit, which is that of one attempt by default."""
        self.cluster_id: str | None = None
        """The first id that a node has reported, or its successor's. Other clusters refuse requests that carry it."""
        self.takeovers = 0
        """How often another cluster has replaced the known one."""
        self._generation = 0
        """The number of promotions before the known cluster. Earlier generations refuse requests that carry it."""
        self._has_chosen = False
        self._has_seen_other_site = False
        self._has_seen_unrelated_cluster = False
        self._unconfirmed: set[str] = set()
        """The URLs of the given endpoints that are not known to belong to the chosen cluster."""
        self._trials: set[str] = set()
        """The URLs that have answered for a trial."""
        self._send = send
        self._spreads = spreads

    def must_choose(self, process: ProcessState, call: Call) -> bool:
        """Whether a call must wait for `choose_cluster`. Even one address can lead to several clusters."""
        if self._has_chosen or call.path in ("nodes", "tokens"):
            return False
        return len(process.given) > 1 or (call.may_write and not self.cluster_id)

    async def choose_cluster(self, process: ProcessState, call: Call, deadline: float) -> None:
        """Finds the newest open cluster among the endpoints. Concurrent calls share one search."""
        async with process.runtime.choice_mutex:
            if not self.must_choose(process, call):
                return
            own = await self._find_first_cluster(call, deadline)
            if own is None and not self.cluster_id:
                return

            self._has_seen_unrelated_cluster = False
            self._unconfirmed = {each.url for each in process.given if len(process.given) > 1} - (own or set())
            while self.cluster_id and not await self._ask_unconfirmed(process):
                self._unconfirmed = {each.url for each in process.given}
                self._has_seen_unrelated_cluster = False

            if self._has_seen_unrelated_cluster:
                self.cluster_id, self._generation = None, 0
                raise unrelated_clusters_error()
            self._has_chosen = True

    def mark(self, process: ProcessState, call: Call) -> None:
        """Names the cluster in a request. With several endpoints, even the first request is refused by a standby."""
        if cluster_id := self.cluster_id:
            call.headers[_CLUSTER_ID] = cluster_id
        if self._generation == _TRIAL:
            call.headers.pop(_GENERATION, None)
        elif self._generation or len(process.given) > 1:
            call.headers[_GENERATION] = str(self._generation)

    def may_find_open_site(self, process: ProcessState, refusals: int) -> bool:
        """Whether to retry a call that a closed cluster has refused so many times."""
        lists_other_site = bool(self._unconfirmed) if self._generation < 0 else self._has_seen_other_site
        return len(process.given) > 1 and (lists_other_site or refusals < len(process.given))

    def accept_standby(self, process: ProcessState) -> None:
        """Lets a new client use a standby, because no endpoint leads to a primary. A trial must have all endpoints."""
        if self._generation < 0 or (self._has_seen_other_site and not self.cluster_id):
            self._generation = _TRIAL if all(each.url in self._trials for each in process.given) else _STANDBY
            process.discovery_due_at = -math.inf

    def refresh_if_due(self, process: ProcessState, source: Endpoint) -> None:
        """Asks a node that has just answered. No call waits for the result."""
        # Once the main thread has finished, as in `atexit`, no thread can be started.
        if _clock.now() >= process.discovery_due_at and threading.main_thread().is_alive():
            process.discovery_due_at = _clock.after(_STANDBY_INTERVAL if self._generation == _STANDBY else _INTERVAL)
            process.runtime.discoveries[None] = process.runtime.start(self._refresh(process, source))

    def learn_leader(self, process: ProcessState, hint: bytes) -> None:
        """Stores the hint, and probes its node if necessary. No call waits for the result."""
        if (node := process.leaders.learn(hint)) and threading.main_thread().is_alive():
            process.runtime.discoveries[node.url] = process.runtime.start(self._probe(process, node))

    def observe(self, process: ProcessState, call: Call, response: Reply) -> None:
        """Adopts the id of the answering cluster, unless another request has already replaced the id that was sent."""
        sent, earliest = call.headers.get(_CLUSTER_ID), call.headers.get(_GENERATION)
        generation = int(response.headers.get(b"kvstore-generation") or earliest or 0)
        is_refused = b"kvstore-other-cluster" in response.headers
        self._has_seen_other_site |= is_refused
        if generation == _TRIAL:
            self._trials.add(response.endpoint.url)
        if (earliest and generation < self._generation) or self.cluster_id != sent:
            return

        is_choosing = not self._has_chosen and len(process.given) > 1
        is_later = generation > self._generation
        if not sent:
            is_answer = response.status < 300 or response.status == 404
            answering = response.headers.get(b"kvstore-cluster-id") if is_answer else None
        elif not is_refused:
            # A site that was wiped and promoted again has its old id.
            answering = sent.encode() if is_later else None
        elif is_choosing and is_later:
            # A new client also leaves a site that was wiped, and is not yet the standby of the later one.
            answering = response.headers.get(b"kvstore-cluster-id")
        else:
            answering = response.headers.get(b"kvstore-successor")
            self._has_seen_unrelated_cluster |= not answering and generation >= 0
        if not answering:
            return

        # Other threads must never see the new id with the old count.
        self.takeovers += bool(sent) and not is_choosing
        self.cluster_id = answering.decode()
        self._generation = max(self._generation, generation)
        if sent:
            log.warning("Cluster %s has taken over from cluster %s.", self.cluster_id, sent)
            process.learn([])
            process.discovery_due_at = -math.inf if self._spreads else math.inf

    async def _find_first_cluster(self, call: Call, deadline: float) -> set[str] | None:
        """Asks the endpoints until one answers. Returns the URLs of its cluster, or None if it refuses to list them."""
        listing = Call("nodes", "GET", "nodes", is_cleanup=call.is_cleanup, is_wanted=call.is_wanted)
        listing.attempt_timeout, listing.delay_max = call.attempt_timeout, call.delay_max
        try:
            reply = await self._send(listing, deadline - _clock.now())
        except KvError as error:
            if error.is_transient or error.status in (None, 401):
                raise
            # The call itself may be allowed, and otherwise reports the cause.
            return None
        return {node.url for node in (reply.endpoint, *self._nodes_in(reply))}

    async def _ask_unconfirmed(self, process: ProcessState) -> bool:
        """Returns false if an answer has made the client move to another cluster. Late answers can do so too."""
        asked = (self.cluster_id, self._generation)
        answers = {each: Future[None]() for each in process.given if each.url in self._unconfirmed}
        for endpoint, answered in answers.items():
            # Once the main thread has finished, as in `atexit`, no thread can be started.
            if threading.main_thread().is_alive():
                process.runtime.discoveries[endpoint.url] = process.runtime.start(self._confirm(endpoint, answered))
            else:
                await self._confirm(endpoint, answered)

        deadline = _clock.after(_OTHER_SITE_WAIT)
        for answered in answers.values():
            await process.runtime.wait_for(answered, _clock.until(deadline))
        return asked == (self.cluster_id, self._generation)

    async def _confirm(self, endpoint: Endpoint, answered: Future[None]) -> None:
        try:
            if await self._list_nodes(endpoint):
                self._unconfirmed.discard(endpoint.url)
        finally:
            answered.set_result(None)

    async def _refresh(self, process: ProcessState, source: Endpoint) -> None:
        known = {endpoint.url: endpoint for endpoint in process.endpoints}
        listed = [known.get(node.url, node) for node in await self._list_nodes(source)]
        # Without a known address in the list, the client is behind a load balancer or NAT, which it must not bypass.
        if self._spreads and any(node.url in known for node in listed):
            # A slow first lookup would make a new node appear unreachable.
            for lookup in process.resolver.prefetch(node for node in listed if node.url not in known):
                await process.runtime.wait_for(lookup, _INTERVAL)
            # A failover to an unreachable address would take long enough to lose a lease, so new ones are tried first.
            process.learn([node for node in listed if node.url in known or await self._list_nodes(node)])
        # The other endpoints may belong to another site, whose response makes the client move if that site is newer.
        for endpoint in process.given if len(process.given) > 1 else []:
            if endpoint is not source and endpoint not in listed:
                await self._list_nodes(endpoint)

    async def _probe(self, process: ProcessState, node: Endpoint) -> None:
        if await self._list_nodes(node):
            process.leaders.mark_working(node)

    async def _list_nodes(self, endpoint: Endpoint) -> list[Endpoint]:
        """Returns no nodes if this one is unreachable, or belongs to another cluster."""
        try:
            return self._nodes_in(await self._send(Call("nodes", "GET", "nodes", endpoint=endpoint), None))
        except (KvError, OSError, ValueError) as error:
            log.debug("%s did not list the nodes of its cluster: %r", endpoint.url, error)
            return []

    def _nodes_in(self, reply: Reply) -> list[Endpoint]:
        try:
            listing = json.loads(reply.content)
            nodes = parse_endpoints(",".join(node["address"] for node in listing["nodes"]), reply.endpoint.has_tls)
            self.cluster_id = self.cluster_id or listing["clusterId"]
            return nodes if listing["clusterId"] == self.cluster_id else []
        except (ValueError, KeyError, TypeError) as error:
            log.debug("%s has returned no valid list of nodes: %r", reply.endpoint.url, error)
            return []
