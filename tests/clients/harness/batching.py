"""Makes the calls of unchanged scenarios travel in batches. The README describes the setups."""

import os

from .cluster import PLAIN, SECURE
from .drivers import Client, ClientError
from .waiting import TIME_LIMIT

FLAVOURS = ["typescript", "asyncio"]
"""The flavours that batch calls over the HTTP API."""

SETUP = os.environ.get("BATCHING_SETUP")
"""Either "nginx" or "off", or None if the scenarios' calls get no companions."""


def route(client: Client, endpoints: list[str]) -> list[str]:
    """Returns the endpoints that the client uses instead of the given ones."""
    uses_nginx = SETUP == "nginx" and client.driver.flavour in FLAVOURS and endpoints == PLAIN.endpoints

    return [os.environ["NGINX_ENDPOINT"]] if uses_nginx else endpoints


def add_companions(client: Client, endpoints: list[str]) -> None:
    if SETUP and client.driver.flavour in FLAVOURS and endpoints in (PLAIN.endpoints, SECURE.endpoints):
        client.companions = []


def check_companions(clients: list[Client]) -> None:
    """A companion must never receive another call's result.

    It may fail, because scenarios close clients, drop keyspaces and withhold permissions.
    """
    for companion in [each for client in clients for each in client.companions or []]:
        if error := companion.exception(TIME_LIMIT):
            assert isinstance(error, ClientError), error
            assert error.code != "UNEXPECTED", error
        else:
            assert companion.result() is None, f"A get of a missing key returned {companion.result()!r}."
