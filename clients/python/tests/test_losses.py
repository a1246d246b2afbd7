"""A typed value comes back whole, or its write is refused with the path of the member."""

import dataclasses
import functools
import threading
from typing import Any, Generic, TypeVar

import pydantic
import pytest

import kvstore

T = TypeVar("T")


class Animal(pydantic.BaseModel):
    name: str = ""


class Dog(Animal):
    tricks: int = 100


class Box(pydantic.BaseModel, Generic[T]):
    content: T


class Home(pydantic.BaseModel):
    pets: dict[str, list[Animal]] = {}
    either: Dog | Animal | None = None
    guest: pydantic.SerializeAsAny[Animal] | None = None
    box: Box | None = None  # type: ignore[type-arg]
    anything: Any = None
    password: pydantic.SecretStr | None = None
    token: pydantic.SecretStr | None = None

    @pydantic.field_serializer("token")
    def reveal(self, token: pydantic.SecretStr | None) -> str | None:
        return token.get_secret_value() if token else None


@dataclasses.dataclass
class Account:
    owner: str

    def __post_init__(self) -> None:
        self.balance = 0
        self.initial = self.owner[0]
        self.mutex = threading.Lock()

    @functools.cached_property
    def title(self) -> str:
        return self.owner.title()


def account_with(balance: int) -> Account:
    account = Account("ann")
    account.balance = balance
    assert account.title
    return account


@pytest.mark.parametrize(
    ("value", "refusal"),
    [
        (Home(pets={"a": [Animal(), Dog()]}), r"\$.pets.a\[\] has the class Dog.* without 'tricks'"),
        (Home(anything=[float("inf")]), r"\$.anything\[\] is inf"),
        (Home(password=pydantic.SecretStr("x")), r"\$.password would be stored as asterisks"),
        ([account_with(100)], r"\$\[\].balance would be lost"),
        ({"rates": [1.5, float("nan")]}, r"\$.rates\[\] is nan"),
    ],
)
def test_a_loss_is_refused_wherever_it_is_written(kv: kvstore.Client, name: str, value: object, refusal: str) -> None:
    with pytest.raises(ValueError, match=refusal):
        kv.put_json(name, value)
    with pytest.raises(ValueError, match=refusal):
        kv.queue(name).enqueue_json(value)


@pytest.mark.parametrize(
    "value", [Home(either=Dog()), Home(box=Box[int](content=1)), Home(token=pydantic.SecretStr("x")), account_with(0)]
)
def test_a_value_that_comes_back_is_stored(value: Any) -> None:
    codec = kvstore.JsonCodec()
    data = codec.encode(value)
    assert codec.encode(codec.decode(data, type(value))) == data


def test_a_field_can_ask_for_the_members_of_any_subclass() -> None:
    assert b'"tricks":100' in kvstore.JsonCodec().encode(Home(guest=Dog()))
