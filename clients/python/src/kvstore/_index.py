from dataclasses import asdict

from ._call import Call
from ._errors import KvError
from ._index_reader import IndexReader
from ._index_types import IndexField, IndexProblem, IndexStatus, IndexVerification
from ._process import log
from ._reads import read_page
from ._transport import Transport
from ._wire import Json, milliseconds, read_bytes

# A longer wait repeats the request.
_POLL = 5
_PROBLEMS_MAX = 1000
# Limits the search for a first record, which applications repeat at every start.
_PARTS_SAMPLED = 4
_FIELD_OPTIONS = ("lowercase", "each", "fold", "required", "segments", "subprefix")


class Index(IndexReader):
    """An index of the JSON values under a key prefix. The cluster keeps it up to date with every write."""

    async def create(self, *fields: IndexField | str, unique: bool = False, wait: bool = True) -> IndexStatus:
        """Declares the index and waits until it is built. A string is the JSON Pointer of a text field.

        Declaring the same index again does nothing, except that it restarts a failed build. A build that fails raises
        a `KvError` with the reason UNIQUE_VIOLATION or NOT_INDEXABLE. An index that leaves out all its records is
        logged as a warning.
        """
        members = [_field_members(IndexField(each) if isinstance(each, str) else each) for each in fields]
        poll = _POLL if wait else 0
        definition = {"fields": members, "unique": unique}
        created = await self._send("create", "PUT", "", definition, poll)
        status = read_status(self._transport, created)
        if "warning" in created:
            log.warning("The index '%s' was created, but %s.", status.name, created["warning"])

        while wait and status.state == "building":
            status = read_status(self._transport, await self._send("describe", "GET", "", None, poll))
        if wait and status.state != "ready":
            raise _build_error(status)
        if wait:
            await self._warn_if_empty(status)
        return status

    async def status(self) -> IndexStatus:
        """Returns the definition and the state. It raises NOT_FOUND if the index does not exist."""
        return read_status(self._transport, await self._send("describe", "GET", ""))

    async def verify(self, *, repair: bool = False) -> IndexVerification:
        """Compares the index with its records while writes continue, and optionally repairs the differences."""
        records = entries = count = left_out = 0
        problems, cursor = list[IndexProblem](), None
        while True:
            part = await self._send("verify", "POST", "/verify", {"repair": repair, "cursor": cursor})
            records, entries = records + part["recordsChecked"], entries + part["entriesChecked"]
            count, left_out = count + len(part["problems"]), left_out + part.get("recordsLeftOut", 0)
            problems += [_read_problem(self._transport, e) for e in part["problems"][: _PROBLEMS_MAX - len(problems)]]
            if (cursor := part.get("cursor")) is None:
                return IndexVerification(records, entries, count, problems, left_out)

    async def drop(self) -> bool:
        """Removes the index, keeps its records, and returns whether it existed."""
        first = progress = await self._send("drop", "POST", "/drop", {}, _POLL)
        while not progress["done"]:
            progress = await self._send("drop", "POST", "/drop", {}, _POLL)
        return bool(first["existed"])

    async def _warn_if_empty(self, status: IndexStatus) -> None:
        name, is_per_tenant = status.name, status.fields[0].type == "tenant"
        records = self._transport.prefix.range_query(self._prefix) | {"keysOnly": True}
        try:
            # The records are read first, so that a concurrent first write causes no warning.
            has_records = (await read_page(self._transport, records, 1, None))["items"]
            if has_records and not [entry async for entry in self.query(limit=1)]:
                if is_per_tenant and not await self._leaves_records_out():
                    return
                log.warning("The index '%s' leaves out all its records. Check the spelling of its fields.", name)
        except KvError as error:
            log.info("The index '%s' is ready, but reading it has failed with %s.", name, error.code)

    async def _leaves_records_out(self) -> bool:
        """Checks the first records, which only the cluster can tell from other keys under the prefix."""
        cursor = None
        for _ in range(_PARTS_SAMPLED):
            part = await self._send("verify", "POST", "/verify", {"cursor": cursor})
            if part["recordsChecked"] or (cursor := part.get("cursor")) is None:
                return bool(part["recordsLeftOut"])
        return False

    async def _send(
        self, action: str, method: str, path: str, body: Json | None = None, wait: int | None = None
    ) -> Json:
        query = self._query | {"waitMs": milliseconds(wait)}
        call = Call(f"index.{action}", method, self._path + path, body, query, wait=wait or 0)
        return dict(await self._transport.json(call))


def _field_members(field: IndexField) -> Json:
    """Omits the options that are not set."""
    return {name: value for name, value in asdict(field).items() if value or name == "pointer"}


def read_status(transport: Transport, members: Json) -> IndexStatus:
    return IndexStatus(
        transport.prefix.remove(read_bytes(members, "prefix")),
        members["name"],
        [_read_field(each) for each in members["fields"]],
        members["unique"],
        members["state"],
        members["recordsIndexed"],
        members.get("recordsEstimate"),
        _read_problem(transport, members["failure"]) if "failure" in members else None,
        members.get("tenant"),
    )


def _read_field(members: Json) -> IndexField:
    options = {name: members[name] for name in _FIELD_OPTIONS if name in members}
    return IndexField(members["pointer"], members["type"], **options)


def _read_problem(transport: Transport, members: Json) -> IndexProblem:
    key, other_key = (transport.prefix.remove(read_bytes(members, name)) for name in ("key", "otherKey"))
    return IndexProblem(members["kind"], key, other_key or None, members["message"], members.get("repaired", False))


def _build_error(status: IndexStatus) -> KvError:
    if status.state not in ("failed", "dropping"):
        problem = f"has the state '{status.state}', which this SDK does not know. Upgrade it."
        error = KvError("FAILED_PRECONDITION", f"The index '{status.name}' {problem}")
        error.reason = "INDEX_NOT_READY"
    elif failure := status.failure:
        error = KvError("FAILED_PRECONDITION", f"The build of the index '{status.name}' has failed: {failure.message}")
        error.reason = "UNIQUE_VIOLATION" if failure.kind == "duplicate" else "NOT_INDEXABLE"
    else:
        error = KvError("FAILED_PRECONDITION", f"The index '{status.name}' was dropped during its build.")
        error.reason = "INDEX_NOT_READY"
    error.index = status.name
    return error
