"""Sends generated edits through the editing code of earlier releases and of the checkout, and compares the results.

usage: compare.py SDK COMMAND...
The command starts a driver, and gets the name of a release as its last argument. RELEASES lists the earlier releases.
"""

import json
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from typing import Any

from generator import REARRANGEMENTS, UNDECLARED, Edit, Json, Step, Style

EDITS = 5000 if os.environ.get("KV_TEST_SIZE") == "full" else 600
EXAMPLES_MAX = 2

CORRECTIONS: list[tuple[str, Callable[[Edit], object]]] = [
    # Undeclared fields stayed at their position, or were dropped, when a changed element shifted or moved.
    ("0.7.0", lambda edit: edit.steps & REARRANGEMENTS),
    # Undeclared fields were dropped when an id changed, or followed the id to another element.
    ("0.8.0", lambda edit: edit.steps & (Step.CHANGE_ID | Step.RENUMBER)),
    # Undeclared fields followed the values when an object took on those of another, or moved past an equal one.
    ("0.7.0", lambda edit: edit.style is Style.MUTATING),
    ("0.8.0", lambda edit: edit.style is Style.MUTATING),
]
"""The edits for which a release has stored wrong results. No other result of a release may change."""


def run_driver(command: list[str], edits: list[Edit]) -> list[Json | None]:
    """Returns the record after each edit, or None for a refusal."""
    requests = "".join(json.dumps(edit.to_json()) + "\n" for edit in edits)
    output = subprocess.run(command, input=requests, stdout=subprocess.PIPE, text=True, check=True).stdout
    replies = [json.loads(line) for line in output.splitlines()]

    for reply in replies:
        if isinstance(reply, str) and f"'{UNDECLARED}'" not in reply:
            sys.exit(f"{command} failed an edit without naming the undeclared field: {reply}")
    return [None if isinstance(reply, str) else without_nulls(reply) for reply in replies]


def without_nulls(value: Any) -> Any:
    if isinstance(value, dict):
        return {name: without_nulls(member) for name, member in value.items() if member is not None}
    return [without_nulls(item) for item in value] if isinstance(value, list) else value


def is_right_or_as_before(current: Json | None, right: Json, before: Json | None) -> bool:
    """Whether each element has the right undeclared field, or the one that an earlier release gave it."""
    if current is None or before is None:
        return False

    elements = zip(current["parts"], right["parts"], before["parts"], strict=True)
    is_known = any(current | {"parts": []} == other | {"parts": []} for other in (right, before))
    return is_known and all(is_right_or_as_before(*versions) for versions in elements)


def problems_of(edit: Edit, current: Json | None, earlier: dict[str, Json | None]) -> Iterator[str]:
    right = edit.result.to_json()
    if current is None and not edit.may_be_refused:
        yield "An edit that does not both rearrange and change copies is refused"
    keeps_reading = edit.may_be_misread and is_right_or_as_before(current, right, earlier["0.8.0"])
    if current not in (None, right) and not keeps_reading:
        yield "An undeclared field is lost or given to another element"

    for release, result in earlier.items():
        if result is None or result == current:
            continue
        if result == right:
            yield f"An edit that {release} got right is {'refused' if current is None else 'wrong'}"
        elif not any(name == release and applies(edit) for name, applies in CORRECTIONS):
            yield f"A result differs from that of {release}, and CORRECTIONS does not name the difference"


def report(sdk: str, problem: str, examples: list[tuple[Edit, Json | None]]) -> None:
    print(f"{sdk}: {problem} ({len(examples)} of {EDITS} edits).")
    for edit, current in sorted(examples, key=lambda example: len(str(example[0].to_json())))[:EXAMPLES_MAX]:
        print(f"  seed {edit.seed}, {edit.style}, {edit.steps}")
        print(f"    stored:   {json.dumps(edit.stored.to_json())}")
        print(f"    expected: {json.dumps(edit.result.to_json())}")
        print(f"    actual:   {json.dumps(current)}")


def main(sdk: str, *command: str) -> int:
    edits = [Edit(seed) for seed in range(EDITS)]
    earlier = {release: run_driver([*command, release], edits) for release in os.environ["RELEASES"].split()}
    current = run_driver([*command, "current"], edits)

    problems: dict[str, list[tuple[Edit, Json | None]]] = {}
    for edit, result in zip(edits, current, strict=True):
        for problem in problems_of(edit, result, {release: results[edit.seed] for release, results in earlier.items()}):
            problems.setdefault(problem, []).append((edit, result))

    for problem, examples in problems.items():
        report(sdk, problem, examples)
    for release, results in (earlier | {"current": current}).items():
        right = sum(result == edit.result.to_json() for edit, result in zip(edits, results, strict=True))
        refused = results.count(None)
        print(f"= {sdk} {release}: {right} right, {refused} refused, {EDITS - right - refused} wrong")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
