from collections.abc import Iterator

from harness.cluster import PLAIN
from harness.drivers import Client, ClientError, Driver, error_of
from harness.proxy import Proxy
from harness.requests import read_of, write_of
from harness.scenario import Lane, scenario
from harness.sites import PRIMARY_PORT, STANDBY_PORT, Sites
from harness.stage import Stage
from harness.waiting import growing, wait_until

from .leases import held

Steps = Iterator[None]
"""A check that yields once. While it is suspended, the standby is promoted and the proxy is pointed at it."""


def watches_and_locks_are_lost(stage: Stage, driver: Driver, proxy: Proxy, key: str) -> Steps:
    kv, lock = stage.connect_string(proxy.endpoints, driver=driver), f"{key}/lock"
    kv.put(key, "before")
    kv.watch(key)
    fence = next(filter(None, (held(kv.start("lock", lock, ttl=ttl)) for ttl in growing(9))))
    yield
    assert kv.get(key) == "before"
    assert error_of(kv.next_change, key).code == "COMPACTED"
    wait_until(lambda: kv.lost(lock))
    successor = stage.connect(proxy.endpoints, driver)
    assert successor.lock(lock, wait=0)["token"] > fence["token"]
    assert error_of(kv.put, key, "", fence=fence).code == "FENCED"
    successor.watch(key)
    kv.put(key, "after")
    assert successor.next_change(key) == ["put", key, "after", "before"]


def a_write_is_not_repeated(stage: Stage, driver: Driver, proxy: Proxy, key: str) -> Steps:
    kv = stage.connect(proxy.endpoints, driver)
    kv.put(key[:-1], "")
    write = proxy.intercept(write_of(key))
    running = kv.start("increment", key)
    write.wait()
    yield
    write.lose()
    try:
        # The increment succeeds only if the client gave up the connection early, and the primary answered its retry
        # before the promotion.
        assert running.result() == 1
    except ClientError as error:
        if not error.outcome_unknown:
            raise
    assert [kv.get(key), kv.increment(key)] == ["1", 2]


def a_transaction_runs_again(stage: Stage, driver: Driver, proxy: Proxy, key: str) -> Steps:
    """Checks that a transaction restarts when the standby is promoted between its reads.

    The two keys exist on neither the primary nor the standby. The standby's conflict check would therefore accept the
    revisions read from the primary, and cannot be what causes the restart.
    """
    kv, keys = stage.connect(proxy.endpoints, driver), [key, f"{key}/second"]
    kv.get(key)
    first = proxy.intercept(read_of(key))
    running = kv.start("count_attempts", keys)
    first.wait()
    second = proxy.intercept(read_of(keys[1]))
    first.deliver()
    second.wait()
    proxy.freeze()
    yield
    second.lose()
    assert running.result() == 2


@scenario(Lane.SECURE, together=True, is_long=True)
def applications_follow_a_promoted_standby(stage: Stage) -> None:
    sites = Sites(stage.cleanup)
    runs = [
        (check(stage, driver, proxy, f"{check.__name__}/{driver.flavour}"), proxy)
        for check in (a_write_is_not_repeated, a_transaction_runs_again, watches_and_locks_are_lost)
        for driver in stage.drivers
        for proxy in [stage.proxy_to([PRIMARY_PORT])]
    ]
    for steps, _ in runs:
        next(steps)
    sites.switch_over()
    for _, proxy in runs:
        proxy.lead_to([STANDBY_PORT])
    for steps, _ in runs:
        next(steps, None)


@scenario(Lane.SECURE, together=True, is_long=True)
def clients_that_list_both_sites_use_the_open_one(stage: Stage) -> None:
    sites = Sites(stage.cleanup)
    first, second = (f"http://127.0.0.1:{port}" for port in (PRIMARY_PORT, STANDBY_PORT))
    stage.connect([first]).put("site", "first")
    sites.wait_for_standby()
    for driver in stage.drivers:
        # A client whose endpoints all belong to the standby can read there if it accepts stale values.
        local = stage.connect([*stage.proxy_to([STANDBY_PORT]).endpoints, second], driver)
        assert local.get("site", consistency="stale") == "first"
        assert error_of(local.get, "site").code == "FAILED_PRECONDITION"
        assert error_of(local.put, "site", "").code == "FAILED_PRECONDITION"

    def connect_all() -> list[Client]:
        return [
            client
            for driver in stage.drivers
            for order in ([second, first], [first, second])
            for client in (stage.connect(order, driver), stage.connect_string(order, driver=driver))
        ]

    readers, writers = connect_all(), connect_all()
    for count, kv in enumerate(readers + writers, 1):
        assert [kv.get("site"), kv.increment("count")] == ["first", count]
    sites.close_primary()
    waiting = [kv.start("increment", "waited") for kv in writers]
    sites.reopen_primary()
    assert sorted(call.result() for call in waiting) == list(range(1, len(writers) + 1))

    sites.switch_over()
    promoted = stage.connect([second])
    promoted.put("site", "second")
    assert {kv.get("site") for kv in readers + connect_all()} == {"second"}
    for count, kv in enumerate(writers, len(readers + writers) + 1):
        assert kv.increment("count") == count

    sites.reopen_primary()
    for driver in stage.drivers:
        proxy = stage.proxy_to([STANDBY_PORT])
        kv = stage.connect([*proxy.endpoints, second], driver)
        assert kv.get("site") == "second"
        proxy.lead_to([PRIMARY_PORT])
        assert kv.get("site") == "second"


def new_clients(stage: Stage, *ports: int) -> Iterator[Client]:
    """Yields a client for each SDK, each order of the endpoints, and both ways to give them."""
    urls = [f"http://127.0.0.1:{port}" for port in ports]
    for driver in stage.drivers:
        for order in (urls, urls[::-1]):
            yield stage.connect(order, driver)
            yield stage.connect_string(order, driver=driver)


@scenario(Lane.SECURE, together=True, is_long=True)
def a_first_write_avoids_an_old_primary_that_is_still_open(stage: Stage) -> None:
    sites = Sites(stage.cleanup)
    sites.wait_for_standby()
    sites.stop_backup()
    sites.promote()

    for count, kv in enumerate(new_clients(stage, PRIMARY_PORT, STANDBY_PORT), 1):
        assert kv.increment("count") == count
    assert stage.connect([f"http://127.0.0.1:{PRIMARY_PORT}"]).get("count") is None


@scenario(Lane.SECURE, together=True, is_long=True)
def clients_avoid_a_trial_and_refuse_unrelated_clusters(stage: Stage) -> None:
    sites = Sites(stage.cleanup)
    sites.wait_for_standby()
    sites.promote("--trial")

    for count, kv in enumerate(new_clients(stage, PRIMARY_PORT, STANDBY_PORT), 1):
        assert kv.increment("count") == count
    trial = [*stage.proxy_to([STANDBY_PORT]).endpoints, f"http://127.0.0.1:{STANDBY_PORT}"]
    for count, driver in enumerate(stage.drivers, 1):
        assert stage.connect(trial, driver).increment("count") == count

    def write_to_both(driver: Driver) -> None:
        stage.connect([PLAIN.endpoints[0], f"http://127.0.0.1:{PRIMARY_PORT}"], driver).put(stage.name, "")

    for driver in stage.drivers:
        assert "belong to different clusters" in error_of(write_to_both, driver).message
