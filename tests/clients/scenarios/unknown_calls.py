"""The proxy renames each call, so that real nodes answer it as they would answer a call of a later release."""

import os
import subprocess

from harness.drivers import error_of
from harness.scenario import scenario
from harness.stage import PATIENT, Stage

from .frozen_nodes import cases

# Discovery keeps its names, because a client needs it before its calls.
HTTP_RENAMINGS = [(r"^([A-Z]+ /v1/)(?!nodes)", r"\1later/"), (r"^[A-Z]+( /v1/(?!nodes))", r"LATER\1")]
GRPC_RENAMINGS = [(r"/kvstore\.v1\.(?!Cluster/)", "/kvstore.v9."), (r"(/kvstore\.v1\.(?!Cluster/)\w+/)\w", r"\1X")]

NEED_AN_EARLIER_CALL = {"release", "proclaim", "complete", "fail"}
KVCTL_COMMANDS = ["put a b", "watch a", "lease list", "locks", "keyspace create a", "user list", "export a", "slow"]
ADVICE = "upgrade all nodes"


@scenario(is_long=True)
def a_call_that_the_nodes_do_not_know_asks_for_an_upgrade(stage: Stage) -> None:
    uses_grpc = stage.drivers[0].flavour == "dotnet"
    # The .NET SDK lists no indexes for nodes that have none.
    left_out = NEED_AN_EARLIER_CALL | ({"list_indexes"} if uses_grpc else set())
    calls = [case for case in cases(f"{stage.name}/", stage.name) if case.command not in left_out]

    for renaming in GRPC_RENAMINGS if uses_grpc else HTTP_RENAMINGS:
        stage.proxy.rewrite(*renaming)
        kv = stage.connect_through_proxy()

        for case in calls:
            error = error_of(getattr(kv, case.command), *case.args)
            assert ADVICE in error.message.lower(), f"{case.command}: {error}"
            assert not error.is_transient, f"{case.command}: {error}"

    if uses_grpc:
        assert_that_kvctl_asks_for_an_upgrade(stage.proxy.endpoints)


def assert_that_kvctl_asks_for_an_upgrade(endpoints: list[str]) -> None:
    kvctl = [os.environ["KVCTL"], "--timeout", f"{PATIENT:.0f}s", "--endpoints", ",".join(endpoints)]

    for command in KVCTL_COMMANDS:
        ended = subprocess.run([*kvctl, *command.split()], capture_output=True, text=True, cwd="../plain")
        assert ended.returncode != 0, f"{command}: {ended.stdout}"
        assert ADVICE in ended.stderr.lower(), f"{command}: {ended.stderr}"
