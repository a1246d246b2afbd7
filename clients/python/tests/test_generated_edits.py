"""Edits objects in place. An edit must have the same result whether or not the model declares the price."""

import random
from typing import Any

import pydantic
import pytest

import kvstore


class Line(pydantic.BaseModel):
    number: int
    count: int


class PricedLine(Line):
    price: int


def edit_in_place(lists: dict[str, list[Any]], seed: int) -> None:
    choices = random.Random(seed)
    for _ in range(3):
        lines = choices.choice([each for each in lists.values() if each])
        at = choices.randrange(len(lines))

        match choices.choice(["change", "renumber", "remove", "move", "reverse"]):
            case "change":
                lines[at].count = choices.randint(1, 2)
            case "renumber":
                for number, line in enumerate(lines):
                    line.number = number
            case "remove":
                del lines[at]
            case "move":
                choices.choice(list(lists.values())).append(lines.pop(at))
            case _:
                lines.reverse()


@pytest.mark.parametrize("seed", range(40))
def test_objects_keep_their_undeclared_fields(kv: kvstore.Client, name: str, seed: int) -> None:
    # Many lines differ only in their price.
    lines = [{"number": at % 3, "count": 1, "price": at} for at in range(8)]
    stored = {"open": lines[:4], "done": lines[4:]}
    expected = pydantic.RootModel[dict[str, list[PricedLine]]].model_validate(stored)
    edit_in_place(expected.root, seed)

    kv.put_json(name, stored)
    kv.edit_json(name, lambda order: edit_in_place(order.root, seed), model=pydantic.RootModel[dict[str, list[Line]]])

    assert kv.get_json(name) == expected.model_dump()
