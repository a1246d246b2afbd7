import uuid
from contextlib import ExitStack
from functools import cached_property
from typing import Any

from . import batching
from .cluster import AUTHORITY, PASSWORD, PLAIN, SECURE
from .drivers import Client, Driver
from .proxy import Proxy
from .waiting import TIME_LIMIT

PATIENT = TIME_LIMIT / 2
"""A long timeout for client calls and for each attempt, so that a busy machine causes no retries."""


class Stage:
    """Provides the clients, proxies and unique name for one run of a scenario, and cleans them up afterwards."""

    def __init__(self, drivers: list[Driver], rival: Driver, cleanup: ExitStack) -> None:
        self.drivers = drivers
        """The drivers under test. There is one, unless the scenario runs all flavours together."""
        self.name = uuid.uuid4().hex
        """A prefix of keys and names that no other run uses."""
        self._rival = rival
        self.cleanup = cleanup
        self._clients: list[Client] = []

    @cached_property
    def kv(self) -> Client:
        """The client under test."""
        return self.connect()

    @cached_property
    def rival(self) -> Client:
        """A second client, which uses a different SDK flavour from the client under test."""
        return self.connect(driver=self._rival)

    @cached_property
    def proxy(self) -> Proxy:
        return self.proxy_to(PLAIN.ports)

    def proxy_to(self, ports: list[int]) -> Proxy:
        proxy = Proxy(ports)
        self.cleanup.callback(proxy.close)
        return proxy

    def new_client(self, driver: Driver | None = None) -> Client:
        """Returns a client that has yet to connect."""
        self._clients.append(client := Client(driver or self.drivers[0]))
        return client

    def connect(self, endpoints: list[str] = PLAIN.endpoints, driver: Driver | None = None, **options: Any) -> Client:
        client = self.new_client(driver)
        timeouts = {"timeout": PATIENT, "attempt_timeout": PATIENT}
        client.connect(batching.route(client, endpoints), **(timeouts | options))
        batching.add_companions(client, endpoints)
        return client

    def connect_through_proxy(self, driver: Driver | None = None, **options: object) -> Client:
        return self.connect(self.proxy.endpoints, driver, **options)

    def connect_string(self, endpoints: list[str], settings: str = "", driver: Driver | None = None) -> Client:
        client, timeouts = self.new_client(driver), f"Timeout={PATIENT:.0f}s;AttemptTimeout={PATIENT:.0f}s"
        client.connect_string(f"{','.join(endpoints)};{timeouts};{settings}")
        batching.add_companions(client, endpoints)
        return client

    def sign_in(self, driver: Driver | None = None, user: str = "app", password: str = PASSWORD) -> Client:
        """Returns a client of the secure cluster."""
        return self.connect(SECURE.endpoints, driver, authority=AUTHORITY, user=user, password=password)

    def start_own_driver(self) -> Driver:
        """Starts a process of the flavour under test, which the scenario may pause."""
        driver = Driver(self.drivers[0].flavour)
        self.cleanup.callback(driver.close)
        return driver

    def disconnect(self, *, wait: bool) -> None:
        """Releases what the clients hold, and closes them."""
        if "proxy" in vars(self):
            self.proxy.restore()
        for call in [client.start("disconnect") for client in self._clients]:
            if wait:
                call.result()
        if wait:
            batching.check_companions(self._clients)
