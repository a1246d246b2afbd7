"""Runs the commands of the scenarios with the blocking or the asyncio client. harness/drivers.py has the protocol."""

import asyncio
import json
import os
import sys
import threading
import traceback
from collections import defaultdict
from collections.abc import Coroutine
from typing import Any

import kvstore

from .calling import run_blocking
from .defaults import DefaultCommands

IS_BLOCKING = sys.argv[1] == "blocking"
clients = defaultdict[str, DefaultCommands](lambda: DefaultCommands(IS_BLOCKING))
output = threading.Lock()


def describe(error: BaseException) -> dict[str, object]:
    if isinstance(error, kvstore.KvError):
        members = ["code", "reason", "is_transient", "outcome_unknown", "current_value"]
        return {"message": str(error)} | {member: getattr(error, member) for member in members}
    if isinstance(error, ValueError | TypeError):
        return {"code": "INVALID_ARGUMENT", "message": str(error)}
    if isinstance(error, asyncio.CancelledError):
        return {"code": "CANCELLED", "message": ""}
    return {"code": "UNEXPECTED", "message": "".join(traceback.format_exception(error))}


async def answer(commands: DefaultCommands, request: dict[str, Any]) -> None:
    try:
        reply = {"result": await getattr(commands, request["command"])(*request["args"], **request["options"])}
    except (Exception, asyncio.CancelledError) as error:
        reply = {"error": describe(error)}
    with output:
        print(json.dumps({"id": request["id"]} | reply), flush=True)


async def answer_together(answers: list[Coroutine[Any, Any, None]]) -> None:
    await asyncio.gather(*answers)


loop = asyncio.new_event_loop()
threading.Thread(target=loop.run_forever, daemon=True).start()
running = set()
for line in sys.stdin:
    parsed = json.loads(line)
    answers = [answer(clients[each["client"]], each) for each in (parsed if isinstance(parsed, list) else [parsed])]
    if IS_BLOCKING:
        for each in answers:
            threading.Thread(target=run_blocking, args=(each,), daemon=True).start()
    else:
        # Keep a reference to the future, because the event loop holds only weak references to its tasks.
        running.add(asyncio.run_coroutine_threadsafe(answer_together(answers), loop))
os._exit(0)
