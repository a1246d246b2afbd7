"""Runs the scenarios through the SDKs. tests/scripts/clients.sh starts the clusters."""

import importlib
import pkgutil
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, closing

import pytest

from harness.drivers import FLAVOURS, Driver
from harness.scenario import SCENARIOS, Lane, Scenario
from harness.selection import variants_of
from harness.stage import Stage

for module in pkgutil.iter_modules(["scenarios"]):
    importlib.import_module(f"scenarios.{module.name}")

RUNS = {f"{each.name}-{variant}": (each, variant) for each in SCENARIOS for variant in variants_of(each)}


def run(scenario: Scenario, drivers: list[Driver], rival: Driver) -> None:
    with ExitStack() as cleanup:
        stage = Stage(drivers, rival, cleanup)
        try:
            scenario.body(stage)
        except BaseException:
            stage.disconnect(wait=False)
            raise
        stage.disconnect(wait=True)


def run_variant(scenario: Scenario, variant: str, drivers: dict[str, Driver]) -> None:
    if variant == "together":
        run(scenario, [drivers[flavour] for flavour in scenario.flavours], drivers["typescript"])
    else:
        run(scenario, [drivers[variant]], drivers[FLAVOURS[FLAVOURS.index(variant) - 1]])


@pytest.fixture(scope="session")
def results(request: pytest.FixtureRequest) -> Iterator[dict[str, Future[None]]]:
    """Starts all selected tests in thread pools, so that they overlap although pytest reports them sequentially."""
    selected = [item.callspec.id for item in request.session.items if hasattr(item, "callspec")]
    selected = [name for name in selected if name in RUNS]
    lanes = {lane: ThreadPoolExecutor(lane.value) for lane in Lane}
    with ExitStack() as cleanup:
        drivers = {flavour: cleanup.enter_context(closing(Driver(flavour))) for flavour in FLAVOURS}
        yield {name: lanes[RUNS[name][0].lane].submit(run_variant, *RUNS[name], drivers) for name in selected}
        for pool in lanes.values():
            pool.shutdown(wait=False, cancel_futures=True)


@pytest.mark.parametrize("name", RUNS)
def test(name: str, results: dict[str, Future[None]]) -> None:
    results[name].result()
