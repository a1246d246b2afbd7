"""A node refuses the calls beyond a user's rate limit in the same way as those beyond its own capacity."""

from harness.cluster import PASSWORD, SECURE
from harness.scenario import Lane, scenario
from harness.stage import Stage

from .order import draw_calls

USER = "throttled"
BYTES_PER_SECOND = 64 << 10
"""The user's limit, which `start_clusters` sets."""


@scenario(Lane.SECURE, together=True)
def a_throttled_burst_applies_each_call_once_and_in_order(stage: Stage) -> None:
    SECURE.kvctl("user", "add", USER, "--role", "admin", "--with-password", stdin=PASSWORD)
    clients = [stage.sign_in(driver, USER) for driver in stage.drivers]
    for kv in clients:
        kv.put(f"{stage.name}/{kv.id}/first", "")
    calls, numbers, results = draw_calls("throttled", 30)

    # This exceeds the saved quota by a second's worth, so the node refuses the calls that follow.
    clients[0].put(stage.name, "v" * 2 * BYTES_PER_SECOND)
    # Each client has more calls than the smallest limit on its attempts in flight.
    bursts = [kv.start("increment", f"{stage.name}/{kv.id}/{number}") for kv in clients for number in range(40)]
    ordered = [
        kv.start("start_in_order", f"{stage.name}/{kv.id}", calls, numbers)
        for kv in clients
        if kv.driver.flavour != "blocking"
    ]

    assert {call.result() for call in bursts} == {1}
    assert [call.result() for call in ordered] == [results] * len(ordered)
