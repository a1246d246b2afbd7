"""Checks that a setup of harness/batching.py has the effect for which the suite runs in it."""

from contextlib import ExitStack, closing

import pytest

from harness import batching
from harness.drivers import Driver
from harness.stage import Stage


@pytest.mark.parametrize("flavour", batching.FLAVOURS)
def test_companions_put_a_command_into_a_batch(flavour: str) -> None:
    with ExitStack() as cleanup:
        driver = cleanup.enter_context(closing(Driver(flavour)))
        stage = Stage([driver], driver, cleanup)
        kv = stage.connect_through_proxy()
        kv.companions = []

        assert [kv.increment(stage.name) for _ in range(3)] == [1, 2, 3]
        stage.disconnect(wait=True)

        was_sent = bool(stage.proxy.nodes_of(r"^POST \S+/batch .*PATCH /v1/"))
        was_accepted = bool(stage.proxy.senders_of(r"^HTTP/1.1 200 .*application/vnd\.kvstore\.batch"))
        assert was_sent == (batching.SETUP != "off")
        assert was_accepted == was_sent
