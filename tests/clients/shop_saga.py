"""Runs the shop sample with its Python and TypeScript workers, and kills each program and a node during the orders.

usage: python3 shop_saga.py SHOP_DLL    tests/scripts/clients.sh starts the cluster and prepares the workers.
"""

import json
import os
import socket
import subprocess
import sys
from contextlib import ExitStack, closing
from functools import partial
from http.client import HTTPConnection, HTTPException

import kvstore
from harness.cluster import PLAIN
from harness.waiting import TIME_LIMIT, wait_until
from kvstore import tuple_key

STOCK, ORDERS_PER_ROUND, CREDIT_LIMIT = 1000, 12, 3
CONNECTION = f"{','.join(PLAIN.endpoints)};DefaultKeyspace=shop;Timeout={TIME_LIMIT}s;ConnectTimeout={TIME_LIMIT}s"

with socket.create_server(("127.0.0.1", 0)) as probe:
    PORT = probe.getsockname()[1]
COMMANDS = {
    "payments": [sys.executable, "payments.py"],
    "shipments": ["node", "shipments.mjs"],
    "shop": ["dotnet", sys.argv[1], "--urls", f"http://127.0.0.1:{PORT}"],
}


def start(name: str, cleanup: ExitStack) -> subprocess.Popen[bytes]:
    environment = os.environ | {"ConnectionStrings__KvStore": CONNECTION}
    log = cleanup.enter_context(open(f"{name}.log", "ab"))  # noqa: SIM115
    process = cleanup.enter_context(subprocess.Popen(COMMANDS[name], env=environment, stdout=log, stderr=log))
    cleanup.callback(process.kill)
    return process


def post(path: str, body: object = None) -> bool:
    """Returns false if the shop is not listening."""
    with closing(HTTPConnection("127.0.0.1", PORT, TIME_LIMIT)) as connection:
        try:
            connection.request("POST", path, json.dumps(body), {"Content-Type": "application/json"})
            response = connection.getresponse()
        except (OSError, HTTPException):
            return False
        assert response.status == 200, response.read()
        return True


def main(kv: kvstore.Client, cleanup: ExitStack) -> None:
    programs = {name: start(name, cleanup) for name in COMMANDS}
    wait_until(lambda: post("/customers", {"id": "ann", "email": "ann@example.com"}))
    assert post(f"/stock/lamp?add={STOCK}")
    counts: list[int] = []

    def place_orders() -> None:
        for _ in range(ORDERS_PER_ROUND):
            counts.append(1 + len(counts) % 5)
            order = {"id": len(counts), "customer": "ann", "product": "lamp", "count": counts[-1]}
            wait_until(partial(post, "/orders", order))

    for victim in COMMANDS:
        place_orders()
        programs[victim].kill()
        programs[victim].wait()
        programs[victim] = start(victim, cleanup)
    place_orders()
    ranges = json.loads(PLAIN.kvctl("range", "list", "-o", "json"))
    leader = str(next(each["leader"] for each in ranges if each["keyspace"] == "shop") or 1)
    PLAIN.kvctl("local", "kill", leader)
    place_orders()
    PLAIN.kvctl("local", "restart", leader)

    def states() -> list[str]:
        return [entry.text for entry in kv.scan("state/")]

    wait_until(lambda: set(states()) <= {"shipped", "cancelled"})
    assert states() == ["shipped" if count <= CREDIT_LIMIT else "cancelled" for count in counts]
    shipped = sum(count for count in counts if count <= CREDIT_LIMIT)
    assert kv.get_json(tuple_key("stock", "lamp")) == STOCK - shipped
    wait_until(lambda: kv.scheduler("shop").run_now("sales-report"))
    wait_until(lambda: kv.get("sales/unreported") is None)
    assert sum(entry.json()["shipped"] for entry in kv.scan("sales/reports/")) == shipped


PLAIN.send("POST", "keyspaces", {"name": "shop", "ownLocks": True, "ifNotExists": True})
with kvstore.Client(CONNECTION) as client, ExitStack() as resources:
    main(client, resources)
