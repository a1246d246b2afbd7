"""The blocking classes. Each method runs the asyncio method of the same name, with its signature and documentation."""

import functools
import inspect
import ssl
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator, Iterator, Sequence
from contextlib import AbstractAsyncContextManager, AbstractContextManager, contextmanager
from typing import TYPE_CHECKING, Any, Concatenate, Generic, ParamSpec, Self, TypeVar, overload

from . import aio
from ._blocking_runtime import BlockingRuntime
from ._codec import Codec
from ._job import JobDetails, RunDetails
from ._lock import Lock
from ._reads import JsonReader
from ._runtime import run
from ._settings import Credentials, LockScope
from ._types import Bytes, Change, Entry, Fence, JobPolicy
from ._worker import StopSignal

if TYPE_CHECKING:
    from opentelemetry.trace import Tracer

P = ParamSpec("P")
A = TypeVar("A")
R = TypeVar("R")
T = TypeVar("T")
J = TypeVar("J", bound=JsonReader)


class _Wrapper(Generic[A]):
    def __init__(self, inner: A) -> None:
        self._inner = inner


def _adapt(method: Callable[Concatenate[A, P], T], convert: Callable[[T], R]) -> Callable[Concatenate[Any, P], R]:
    """Returns a method that calls `method` on the wrapped object and converts the result."""

    def adapted(self: _Wrapper[A], /, *args: P.args, **kwargs: P.kwargs) -> R:
        return convert(method(self._inner, *args, **kwargs))

    functools.update_wrapper(adapted, method)
    return adapted


def _same(value: T) -> T:
    return value


def _call(method: Callable[Concatenate[A, P], Awaitable[R]]) -> Callable[Concatenate[Any, P], R]:
    return _adapt(method, run)


def _iterate(
    method: Callable[Concatenate[A, P], AsyncGenerator[R, None]],
) -> Callable[Concatenate[Any, P], Generator[R, None, None]]:
    def convert(items: AsyncGenerator[R, None]) -> Generator[R, None, None]:
        try:
            while True:
                yield run(anext(items))
        except StopAsyncIteration:
            return
        finally:
            run(items.aclose())

    return _adapt(method, convert)


def _enter(
    method: Callable[Concatenate[A, P], AbstractAsyncContextManager[T]], wrap: Callable[[T], R]
) -> Callable[Concatenate[Any, P], AbstractContextManager[R]]:
    @contextmanager
    def convert(manager: AbstractAsyncContextManager[T]) -> Iterator[R]:
        value = run(manager.__aenter__())
        try:
            yield wrap(value)
        except BaseException as error:
            # The SDK's context managers suppress no exception.
            run(manager.__aexit__(type(error), error, error.__traceback__))
            raise
        run(manager.__aexit__(None, None, None))

    return _adapt(method, convert)


def _callback(function: Callable[[T], R], wrap: Callable[[A], T]) -> Callable[[A], Awaitable[R]]:
    async def call(inner: A) -> R:
        result = function(wrap(inner))
        if inspect.iscoroutine(result):
            result.close()
            raise TypeError("The blocking client cannot run an async function. Use kvstore.aio.Client.")
        return result

    return call


class _JsonReader(_Wrapper[J]):
    @overload
    def get_json(self, key: Bytes, default: Any = None, *, model: None = None) -> Any: ...
    @overload
    def get_json(self, key: Bytes, default: None = None, *, model: type[T]) -> T | None: ...
    @overload
    def get_json(self, key: Bytes, default: T, *, model: type[T]) -> T: ...
    def get_json(self, key: Bytes, default: Any = None, *, model: Any = None) -> Any:
        """Returns the key's value parsed as JSON, or the default if it is missing. `model` is the type to return."""
        return run(self._inner.get_json(key, default, model=model))


class IndexReader(_Wrapper[aio.IndexReader]):
    __doc__ = aio.IndexReader.__doc__

    find = _call(aio.IndexReader.find)
    query = _iterate(aio.IndexReader.query)
    page = _call(aio.IndexReader.page)
    count = _call(aio.IndexReader.count)


class Index(IndexReader):
    __doc__ = aio.Index.__doc__

    create = _call(aio.Index.create)
    status = _call(aio.Index.status)
    verify = _call(aio.Index.verify)
    drop = _call(aio.Index.drop)


class Transaction(_JsonReader[aio.Transaction]):
    __doc__ = aio.Transaction.__doc__

    get = _call(aio.Transaction.get)
    get_many = _call(aio.Transaction.get_many)
    scan = _call(aio.Transaction.scan)
    index = _adapt(aio.Transaction.index, IndexReader)
    put = _adapt(aio.Transaction.put, _same)
    put_json = _adapt(aio.Transaction.put_json, _same)
    set_ttl = _call(aio.Transaction.set_ttl)
    enqueue = _adapt(aio.Transaction.enqueue, _same)
    enqueue_json = _adapt(aio.Transaction.enqueue_json, _same)
    try_enqueue = _call(aio.Transaction.try_enqueue)
    try_enqueue_json = _call(aio.Transaction.try_enqueue_json)
    delete = _adapt(aio.Transaction.delete, _same)
    update = _adapt(aio.Transaction.update, _same)

    def edit_json(self, key: Bytes, edit: Callable[[T], T | None], *, model: type[T]) -> T | None:
        """Changes a JSON value, and keeps the fields that the model lacks. See `kvstore.aio.Transaction.edit_json`."""
        editing = self._inner.edit_json(key, edit, model=model)
        return run(editing)


class Watch(_Wrapper[aio.Watch]):
    __doc__ = aio.Watch.__doc__

    @property
    def resume_token(self) -> str | None:
        """The argument `after` for a later watch."""
        return self._inner.resume_token

    @property
    def initial(self) -> list[Entry]:
        """With the argument `initial`, the entries from which the changes continue."""
        return self._inner.initial

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Change:
        try:
            return run(anext(self._inner))
        except StopAsyncIteration:
            raise StopIteration from None

    next = _call(aio.Watch.next)
    close = _adapt(aio.Watch.close, _same)


class Leadership(Lock):
    __doc__ = aio.Leadership.__doc__

    def __init__(self, inner: aio.Leadership) -> None:
        super().__init__(inner._lease, inner.fence)
        self._inner = inner

    proclaim = _call(aio.Leadership.proclaim)


class Election(_Wrapper[aio.Election]):
    __doc__ = aio.Election.__doc__

    campaign = _enter(aio.Election.campaign, Leadership)
    leader = _call(aio.Election.leader)
    observe = _iterate(aio.Election.observe)


class Job(JobDetails):
    __doc__ = aio.Job.__doc__

    def __init__(self, inner: aio.Job) -> None:
        super().__init__(inner._members, inner._lease)
        self._inner = inner

    def complete(self, effects: Callable[[Transaction], object] | None = None) -> None:
        """Finishes the job. The writes of the transaction function commit with it, so they take effect exactly once."""
        run(self._inner.complete(_callback(effects, Transaction) if effects else None))

    fail = _call(aio.Job.fail)
    release = _call(aio.Job.release)


def _optional_job(inner: aio.Job | None) -> Job | None:
    return Job(inner) if inner else None


class Queue(_Wrapper[aio.Queue]):
    __doc__ = aio.Queue.__doc__

    enqueue = _call(aio.Queue.enqueue)
    enqueue_json = _call(aio.Queue.enqueue_json)
    try_enqueue = _call(aio.Queue.try_enqueue)
    try_enqueue_json = _call(aio.Queue.try_enqueue_json)
    cancel = _call(aio.Queue.cancel)
    count = _call(aio.Queue.count)
    status = _call(aio.Queue.status)
    dead_letters = _iterate(aio.Queue.dead_letters)
    retry_dead_letter = _call(aio.Queue.retry_dead_letter)
    delete_dead_letter = _call(aio.Queue.delete_dead_letter)
    retry_dead_letters = _call(aio.Queue.retry_dead_letters)
    delete_dead_letters = _call(aio.Queue.delete_dead_letters)
    take = _enter(aio.Queue.take, _optional_job)

    def work(self, handler: Callable[[Job], object], *, stop: StopSignal | None = None) -> None:
        """Runs the handler for one job at a time, until `stop` is set. See `kvstore.aio.Queue.work`."""
        run(self._inner.work(_callback(handler, Job), stop=stop))


class JobRun(Job, RunDetails):
    __doc__ = aio.JobRun.__doc__


def _optional_run(inner: aio.JobRun | None) -> JobRun | None:
    return JobRun(inner) if inner else None


class Scheduler(_Wrapper[aio.Scheduler]):
    __doc__ = aio.Scheduler.__doc__

    schedule = _call(aio.Scheduler.schedule)
    jobs = _iterate(aio.Scheduler.jobs)
    failures = _iterate(aio.Scheduler.failures)
    pause = _call(aio.Scheduler.pause)
    resume = _call(aio.Scheduler.resume)
    run_now = _call(aio.Scheduler.run_now)
    delete = _call(aio.Scheduler.delete)
    take = _enter(aio.Scheduler.take, _optional_run)

    def work(self, handler: Callable[[JobRun], object], *, stop: StopSignal | None = None) -> None:
        """Runs the handler for one job at a time, until `stop` is set. See `kvstore.aio.Scheduler.work`."""
        run(self._inner.work(_callback(handler, JobRun), stop=stop))


class _BlockingCore(aio.Client):
    _runtime_type = BlockingRuntime


class Client(_JsonReader[aio.Client]):
    """A client of one keyspace, which threads and forked processes can share.

    It takes the arguments of `kvstore.aio.Client` except `batching`, because each call has its own request.
    """

    def __init__(
        self,
        endpoints: str | Sequence[str] | None = None,
        *,
        keyspace: str | None = None,
        credentials: Credentials | None = None,
        token_provider: Callable[[], str] | None = None,
        tls: ssl.SSLContext | None = None,
        timeout: float | None = None,
        attempt_timeout: float | None = None,
        lock_scope: LockScope | None = None,
        spread: bool | None = None,
        codec: Codec | None = None,
        tracer: "Tracer | None" = None,
    ) -> None:
        self._inner = _BlockingCore(
            endpoints,
            keyspace=keyspace,
            credentials=credentials,
            token_provider=token_provider,
            tls=tls,
            timeout=timeout,
            attempt_timeout=attempt_timeout,
            lock_scope=lock_scope,
            spread=spread,
            batching=False,
            codec=codec,
            tracer=tracer,
        )

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    close = _call(aio.Client.close)
    get = _call(aio.Client.get)
    get_many = _call(aio.Client.get_many)
    put = _call(aio.Client.put)
    put_json = _call(aio.Client.put_json)
    set_ttl = _call(aio.Client.set_ttl)
    delete = _call(aio.Client.delete)
    delete_in_steps = _call(aio.Client.delete_in_steps)
    increment = _call(aio.Client.increment)
    update = _call(aio.Client.update)
    scan = _iterate(aio.Client.scan)
    page = _call(aio.Client.page)
    prefixes = _iterate(aio.Client.prefixes)
    count = _call(aio.Client.count)
    index = _adapt(aio.Client.index, Index)
    indexes = _call(aio.Client.indexes)
    commit = _call(aio.Client.commit)
    watch = _enter(aio.Client.watch, Watch)
    lease = _enter(aio.Client.lease, _same)
    lock = _enter(aio.Client.lock, _same)
    acquire_permits = _call(aio.Client.acquire_permits)
    create_keyspace = _call(aio.Client.create_keyspace)
    drop_keyspace = _call(aio.Client.drop_keyspace)

    def edit_json(
        self, key: Bytes, edit: Callable[[T], T | None], *, model: type[T], fence: Fence | None = None
    ) -> T | None:
        """Runs `Transaction.edit_json` in a transaction of its own, so the function can run several times."""
        editing = self._inner.edit_json(key, edit, model=model, fence=fence)
        return run(editing)

    def election(self, name: str) -> Election:
        """Returns an election without contacting the cluster."""
        return Election(self._inner.election(name))

    def queue(self, name: str, policy: JobPolicy | None = None) -> Queue:
        """Returns a work queue without contacting the cluster. The policy applies to the jobs that it takes."""
        return Queue(self._inner.queue(name, policy))

    def scheduler(self, name: str, *, ttl: float = 10) -> Scheduler:
        """Returns a scheduler without contacting the cluster. The job of a crashed worker stays locked for `ttl`."""
        return Scheduler(self._inner.scheduler(name, ttl=ttl))

    def transaction(self, body: Callable[[Transaction], T], *, fence: Fence | None = None) -> T:
        """Runs a function as a strictly serializable transaction. See `kvstore.aio.Client.transaction`."""
        return run(self._inner.transaction(_callback(body, Transaction), fence=fence))
