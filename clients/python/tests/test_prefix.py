from collections.abc import Callable, Iterator

import pytest

import kvstore
from kvstore import Range, op, update, when


@pytest.fixture
def app(url: str, name: str) -> Iterator[kvstore.Client]:
    with kvstore.Client(f"{url};Prefix={name}/;Timeout=2m") as client:
        yield client


def test_keys_are_relative_to_the_prefix(app: kvstore.Client, kv: kvstore.Client, name: str) -> None:
    outside = [f"{name}.", f"{name}/", f"{name}0"]
    with app.watch("") as changes:
        for key in outside:
            kv.put(key, "")
        app.put("a/1", "")
        assert next(changes).entry.key == b"a/1"
    app.transaction(lambda tx: tx.put("b", str((len(tx.scan("")), tx.get("a/1") is None))))
    assert [entry and (entry.key, entry.text) for entry in (app.get("b"), *app.get_many(["b"]))] == [
        (b"b", "(1, False)")
    ] * 2
    numbered = app.update("c", update.numbered_put("d", "")).key
    assert [entry.key for entry in app.scan()] == [b"a/1", b"b", b"c", numbered]
    assert (app.count(Range(end="c")), list(app.prefixes("")), app.set_ttl("b", 60)) == (2, [b"a/"], True)
    assert app.commit([when.exists("c")], then=[op.delete(Range.all())]).results[0].count == 4
    assert [entry.key.decode() for entry in kv.scan(name)] == outside


def test_locks_have_the_prefix(app: kvstore.Client, kv: kvstore.Client, name: str) -> None:
    with app.lock("report", ttl=600) as lock, app.election("boss").campaign("me", ttl=600):
        assert app.put("report", "", fence=lock.fence)
        assert (lock.fence.lock, bool(kv.election(f"{name}/boss").leader())) == (f"{name}/report", True)


@pytest.mark.parametrize(
    "use",
    [
        lambda app: app.queue("mails"),
        lambda app: app.scheduler("mails"),
        lambda app: app.transaction(lambda tx: tx.enqueue("mails", "")),
        lambda app: app.acquire_permits("mails", limit=1, window=1),
    ],
)
def test_nothing_is_stored_outside_the_prefix(app: kvstore.Client, use: Callable[[kvstore.Client], object]) -> None:
    with pytest.raises(ValueError, match="do not support a Prefix"):
        use(app)
