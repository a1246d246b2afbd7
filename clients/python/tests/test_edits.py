"""The stored elements have a price, which the models of these tests do not declare."""

import dataclasses
from collections.abc import Callable
from typing import Any

import pydantic
import pytest

import kvstore

Edit = Callable[[Any, Any, Callable[[Any], Any]], Any]


@dataclasses.dataclass
class Line:
    id: str | None = None
    sku: str | None = None
    status: str | None = None


class Board(pydantic.BaseModel):
    waiting: list[Line] = pydantic.Field(alias="todo")
    done: list[Line]


class ReversedLines(pydantic.BaseModel):
    lines: list[Line]

    @pydantic.field_serializer("lines")
    def reverse(self, lines: list[Line]) -> list[Line]:
        return lines[::-1]


class Parcel(pydantic.BaseModel):
    weight: float


class SortedParcels(pydantic.BaseModel):
    parcels: list[Parcel]

    @pydantic.field_serializer("parcels")
    def sort(self, parcels: list[Parcel]) -> list[Parcel]:
        return sorted(parcels, key=lambda parcel: parcel.weight)


@pytest.fixture
def edited(kv: kvstore.Client, name: str) -> Edit:
    def run(stored: Any, model: Any, edit: Callable[[Any], Any]) -> Any:
        kv.put_json(name, stored)
        kv.edit_json(name, edit, model=model)
        return kv.get_json(name)

    return run


def test_an_element_keeps_its_undeclared_fields_when_it_gets_an_id(edited: Edit) -> None:
    stored = [{"id": "", "sku": "a", "price": 2}]
    assert edited(stored, list[Line], lambda _: [Line("L-1", "a")]) == [{"id": "L-1", "sku": "a", "price": 2}]


def test_a_copy_with_another_text_keeps_the_undeclared_fields_in_its_place(edited: Edit) -> None:
    stored = [{"sku": "a", "status": "new", "price": 2}]
    result = edited(stored, list[Line], lambda lines: [dataclasses.replace(lines[0], status="paid")])
    assert result == [{"sku": "a", "status": "paid", "price": 2}]


def test_renumbered_objects_keep_their_undeclared_fields(edited: Edit) -> None:
    def renumber(lines: list[Line]) -> None:
        del lines[0]
        lines[0].id = "1"

    assert edited([{"id": "1", "price": 2}, {"id": "2", "price": 3}], list[Line], renumber) == [{"id": "1", "price": 3}]


def test_equal_objects_take_their_undeclared_fields_along(edited: Edit) -> None:
    stored = [{"sku": "a", "price": 2}, {"sku": "a", "price": 3}]
    assert edited(stored, pydantic.RootModel[list[Line]], lambda lines: lines.root.reverse()) == stored[::-1]


def test_an_object_takes_its_undeclared_fields_from_an_aliased_list_to_another(edited: Edit) -> None:
    line = {"sku": "a", "price": 2}
    result = edited({"todo": [line], "done": []}, Board, lambda board: board.done.append(board.waiting.pop()))
    assert result == {"todo": [], "done": [line]}


def test_a_serializer_that_reorders_elements_does_not_confuse_their_objects(edited: Edit) -> None:
    first, second = {"sku": "a", "price": 2}, {"sku": "b", "price": 3}
    assert edited({"lines": [first, second]}, ReversedLines, lambda order: order.lines.remove(Line(sku="a"))) == {
        "lines": [second]
    }


def test_a_serializer_that_sorts_by_a_fraction_does_not_confuse_objects(edited: Edit) -> None:
    heavy, light = {"weight": 2.5, "price": 2}, {"weight": 1.5, "price": 3}
    result = edited({"parcels": [heavy, light]}, SortedParcels, lambda load: load.parcels.remove(Parcel(weight=2.5)))
    assert result == {"parcels": [light]}


def test_a_copy_that_moves_and_gets_another_id_is_refused_unless_its_model_allows_extras(edited: Edit) -> None:
    class OpenLine(pydantic.BaseModel, extra="allow"):
        id: str

    stored = [{"id": "1", "price": 2}, {"id": "2", "price": 3}]
    with pytest.raises(ValueError, match=r"'price'.*extra=\"allow\""):
        edited(stored, list[Line], lambda lines: [lines[1], dataclasses.replace(lines[0], id="3")])

    result = edited(stored, list[OpenLine], lambda lines: [lines[1], lines[0].model_copy(update={"id": "3"})])
    assert result == [{"id": "2", "price": 3}, {"id": "3", "price": 2}]


def test_another_id_is_not_taken_for_a_new_element_when_an_object_leaves_the_array(edited: Edit) -> None:
    def finish(board: Board) -> None:
        board.done.append(board.waiting.pop(0))
        board.waiting[0] = Line("3", "b", "paid")

    lines = [{"id": "1", "sku": "a", "price": 2}, {"id": "2", "sku": "b", "price": 3}]
    with pytest.raises(ValueError, match="'price'"):
        edited({"todo": lines, "done": []}, Board, finish)
