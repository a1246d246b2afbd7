"""Tests a node with the standard Python gRPC client (the C core).

Usage: client.py HOST:PORT, with the generated messages on PYTHONPATH.
"""
import sys
import threading

import grpc
from kvstore.v1 import cluster_pb2, kv_pb2, lease_pb2, lock_pb2, watch_pb2

CODE = grpc.StatusCode
MIB = 1 << 20

channel = grpc.insecure_channel(sys.argv[1])
checks = []


def check(function):
    checks.append(function)
    return function


def method(shape, service, name, response, on=channel):
    return getattr(on, shape)(f"/kvstore.v1.{service}/{name}", request_serializer=lambda message: message.SerializeToString(), response_deserializer=response.FromString)


def expect(code, call):
    try:
        call()
    except grpc.RpcError as error:
        assert error.code() == code, (error.code(), error.details())
        return error
    raise AssertionError(f"expected {code}, got success")


def reason(error):
    """Returns the error details from the call's trailing metadata."""
    return kv_pb2.Error.FromString(dict(error.trailing_metadata())["kvstore-error-bin"])


def watching(key, on=channel, timeout=None):
    """Opens a watch, and returns its responses and an event that closes the request stream when set."""
    done = threading.Event()

    def requests():
        yield watch_pb2.WatchRequest(create=watch_pb2.WatchCreate(watch_id=1, key=key))
        done.wait()

    return method("stream_stream", "Watch", "Watch", watch_pb2.WatchResponse, on)(requests(), timeout=timeout), done


get = method("unary_unary", "Kv", "Get", kv_pb2.GetResponse)
put = method("unary_unary", "Kv", "Put", kv_pb2.PutResponse)
delete = method("unary_unary", "Kv", "Delete", kv_pb2.DeleteResponse)
increment = method("unary_unary", "Kv", "Increment", kv_pb2.IncrementResponse)
scan = method("unary_unary", "Kv", "Scan", kv_pb2.ScanResponse)
session = method("stream_stream", "Kv", "Session", kv_pb2.SessionResponse)
grant = method("unary_unary", "Lease", "Grant", lease_pb2.LeaseGrantResponse)


def read(key):
    response = get(kv_pb2.GetRequest(key=key))
    return response.kv.value if response.HasField("kv") else None


@check
def put_get_and_delete():
    put(kv_pb2.PutRequest(key=b"p\x00\xff", value="日本 😀".encode()))
    assert read(b"p\x00\xff").decode() == "日本 😀"
    assert delete(kv_pb2.DeleteRequest(key=b"p\x00\xff")).existed
    assert read(b"p\x00\xff") is None


@check
def largest_value_both_ways():
    put(kv_pb2.PutRequest(key=b"large", value=b"x" * MIB))
    assert len(read(b"large")) == MIB


@check
def message_over_the_limit():
    expect(CODE.RESOURCE_EXHAUSTED, lambda: put(kv_pb2.PutRequest(key=b"large", value=b"x" * (4 * MIB))))
    assert len(read(b"large")) == MIB


@check
def refusal_names_its_reason():
    error = expect(CODE.INVALID_ARGUMENT, lambda: put(kv_pb2.PutRequest(value=b"1")))
    assert reason(error).code == kv_pb2.INVALID_ARGUMENT and "key" in reason(error).message, reason(error)
    assert error.details() == reason(error).message


@check
def unknown_keyspace_with_any_text():
    error = expect(CODE.NOT_FOUND, lambda: get(kv_pb2.GetRequest(keyspace="100% naïve 日本", key=b"a")))
    assert "100% naïve 日本" in error.details(), error.details()


@check
def unknown_method_and_service():
    expect(CODE.UNIMPLEMENTED, lambda: method("unary_unary", "Kv", "Nope", kv_pb2.GetResponse)(kv_pb2.GetRequest()))
    expect(CODE.UNIMPLEMENTED, lambda: method("unary_unary", "Nope", "Get", kv_pb2.GetResponse)(kv_pb2.GetRequest()))


@check
def compare_and_transaction():
    swap = method("unary_unary", "Kv", "CompareAndSwap", kv_pb2.CompareAndSwapResponse)
    assert swap(kv_pb2.CompareAndSwapRequest(key=b"t/a", new_value=b"1")).swapped
    assert swap(kv_pb2.CompareAndSwapRequest(key=b"t/a", new_value=b"2")).current.value == b"1"
    transaction = kv_pb2.TransactionRequest(
        compares=[kv_pb2.Compare(key=b"t/a", value=b"1")],
        success=[kv_pb2.TransactionOperation(put=kv_pb2.TransactionPut(key=b"t/b", value=b"3")), kv_pb2.TransactionOperation(get=kv_pb2.TransactionGet(key=b"t/b"))])
    response = method("unary_unary", "Kv", "Transaction", kv_pb2.TransactionResponse)(transaction)
    assert response.succeeded and response.results[1].get.kvs[0].value == b"3", response


@check
def gzip_request():
    put(kv_pb2.PutRequest(key=b"zip", value=b"x" * 100_000), compression=grpc.Compression.Gzip)
    assert len(read(b"zip")) == 100_000


@check
def deadline_of_a_call_and_of_a_stream():
    # Use a negative timeout, because 0 is rounded up to one millisecond, which can be enough for a put to complete.
    expect(CODE.DEADLINE_EXCEEDED, lambda: put(kv_pb2.PutRequest(key=b"late", value=b"1"), timeout=-1))
    responses, done = watching(b"quiet", timeout=0.2)
    expect(CODE.DEADLINE_EXCEEDED, lambda: list(responses))
    done.set()


@check
def session_in_turns():
    ranges = method("unary_unary", "Cluster", "GetMap", cluster_pb2.ClusterMap)(cluster_pb2.GetMapRequest()).ranges
    first = next(found for found in ranges if found.keyspace == "default" and not found.start)
    answered = threading.Semaphore(1)

    def requests():
        for i in range(1, 301):
            answered.acquire()
            operation = kv_pb2.Operation(id=i, put=kv_pb2.PutRequest(key=b"a", value=b"%d" % i)) if i % 2 else kv_pb2.Operation(id=i, get=kv_pb2.GetRequest(key=b"a"))
            yield kv_pb2.SessionRequest(batches=[kv_pb2.Batch(route=kv_pb2.Route(range_id=first.range_id, epoch=first.epoch), operations=[operation])])

    ids = []
    for response in session(requests()):
        for result in response.results:
            assert result.WhichOneof("result") in ("put", "get"), result
            if result.id % 2 == 0:
                assert result.get.kv.value == b"%d" % (result.id - 1), result
            ids.append(result.id)
            answered.release()
    assert ids == list(range(1, 301))


@check
def scan_of_many():
    for call in [put.future(kv_pb2.PutRequest(key=b"s/%04d" % i, value=b"x" * 100)) for i in range(1000)]:
        call.result()
    page = scan(kv_pb2.ScanRequest(start=b"s/", end=b"s0"))
    assert [found.key for found in page.kvs] == [b"s/%04d" % i for i in range(1000)] and not page.next


@check
def a_thousand_increments_at_once():
    for call in [increment.future(kv_pb2.IncrementRequest(key=b"count", delta=1)) for _ in range(1000)]:
        call.result()
    assert read(b"count") == b"1000"


@check
def watch_tells_every_write_and_is_cancelled():
    responses, done = watching(b"w")
    assert next(responses).updates[0].HasField("created")
    for i in range(100):
        put(kv_pb2.PutRequest(key=b"w", value=b"%d" % i))
    values = []
    while len(values) < 100:
        values += [event.kv.value for update in next(responses).updates for event in update.events.events]
    assert values == [b"%d" % i for i in range(100)]
    responses.cancel()
    expect(CODE.CANCELLED, lambda: list(responses))
    done.set()


@check
def lease_and_its_key_end_together():
    lease = grant(lease_pb2.LeaseGrantRequest(ttl_ms=60_000, near_key=b"leased")).lease
    put(kv_pb2.PutRequest(key=b"leased", value=b"1", lease=lease))
    kept = method("stream_stream", "Lease", "KeepAlive", lease_pb2.LeaseKeepAliveResponse)(iter([lease_pb2.LeaseKeepAliveRequest(id=1, leases=[lease])]))
    assert [list(response.renewed) for response in kept] == [[lease]]
    method("unary_unary", "Lease", "Revoke", lease_pb2.LeaseRevokeResponse)(lease_pb2.LeaseRevokeRequest(lease=lease))
    assert read(b"leased") is None


@check
def lock_with_its_fence():
    def acquire():
        lease = grant(lease_pb2.LeaseGrantRequest(ttl_ms=60_000, near_key=b"lock/job", keyspace="system")).lease
        acquired = method("unary_unary", "Lock", "Acquire", lock_pb2.AcquireLockResponse)(lock_pb2.AcquireLockRequest(name="job", lease=lease, wait_ms=10_000))
        assert acquired.acquired
        return kv_pb2.Fence(lock="job", token=acquired.token)

    fence = acquire()
    put(kv_pb2.PutRequest(key=b"fenced", value=b"1", fence=fence))
    assert method("unary_unary", "Lock", "Release", lock_pb2.ReleaseLockResponse)(lock_pb2.ReleaseLockRequest(name="job", token=fence.token)).released
    acquire()
    assert reason(expect(CODE.FAILED_PRECONDITION, lambda: put(kv_pb2.PutRequest(key=b"fenced", value=b"2", fence=fence)))).code == kv_pb2.FENCED


@check
def health_check():
    # HealthCheckRequest {} and HealthCheckResponse { status = SERVING }
    assert channel.unary_unary("/grpc.health.v1.Health/Check")(b"") == b"\x08\x01"


@check
def pings_without_calls_are_borne():
    # Kestrel answers any number of pings, so a connection that is pinged once per second stays usable.
    options = [("grpc.keepalive_time_ms", 1000), ("grpc.keepalive_permit_without_calls", 1), ("grpc.http2.max_pings_without_data", 0)]
    with grpc.insecure_channel(sys.argv[1], options=options) as pinging:
        responses, done = watching(b"quiet", on=pinging, timeout=2.5)
        expect(CODE.DEADLINE_EXCEEDED, lambda: list(responses))
        done.set()
        method("unary_unary", "Kv", "Get", kv_pb2.GetResponse, on=pinging)(kv_pb2.GetRequest(key=b"a"))


failed = 0
for function in checks:
    try:
        function()
        print("ok", function.__name__, flush=True)
    except Exception as error:
        failed += 1
        print("FAILED", function.__name__, type(error).__name__, error, flush=True)
print(len(checks) - failed, "checks passed,", failed, "failed")
sys.exit(1 if failed else 0)
