using Google.Protobuf;
using KvStore.Node;
using KvStore.Node.Measures;
using KvStore.Node.Reads;
using KvStore.Node.Time;
using KvStore.Node.Transactions;
using KvStore.Protocol.V1;
using KvStore.Protocol.Wire;
using KvStore.Server.Access;
using KvStore.Server.Batches;
using KvStore.Server.Forwarding;
using KvStore.Server.Keys;
using KvStore.Server.Memory;
using KvStore.Server.Overload;
using KvStore.Server.Requests;
using KvStore.Server.Telemetry;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;
using RangeDescriptor = KvStore.StateMachine.Placement.RangeDescriptor;

namespace KvStore.Server.Session;

/// <summary>
/// Serves read-only batches, in which many gets share one leadership check. Results are sent in chunks, and reading
/// pauses while too many chunks wait for the client. A node's memory use therefore depends neither on the number of
/// gets nor on the size of the values.
/// </summary>
internal sealed class SessionReads(KvNode node, RangeResolver ranges, KvService service, Caller caller,
    ITimeSource time)
{
    private const int BytesPerGet = 64;
    private readonly ScanService _scans = new(node, ranges);

    /// <summary>
    /// Posts a result for each operation of the batch. After a failure, all remaining operations receive that error.
    /// </summary>
    public async Task AnswerAsync(ReadOnlyMemory<byte> batch, BatchHeader header, BatchTelemetry telemetry,
        SessionOutput output, Permit permit, CancellationToken cancellationToken)
    {
        var answered = 0;
        var outcome = WorkOutcome.Served;
        RecordedCall? recorded = null;
        // This reservation covers the memory of each large result until the result is queued in the output, which then
        // counts it.
        var memory = output.Call.NewResponse();
        try
        {
            var range = ranges.Find(header.Range, header.Epoch);
            if (!Plain(batch.Span, header))
            {
                await OneByOneAsync(Batch.Parser.ParseFrom(batch.Span), range, telemetry, output, memory, permit,
                    cancellationToken).ConfigureAwait(false);
                return;
            }

            var route = new RangeRoute(range.Id, range.Epoch);
            var piece = new ChunkedGetReader(batch, output, new TtlClock(node, range.Group), node.Turns.Contended);
            recorded = telemetry.Calls.Begin(telemetry.CallOf(0, header.Count, output.Origin, range), FirstKey(batch));
            recorded.SkipsSampling = true;
            while (answered < header.Count)
            {
                piece.Left = header.Count - answered;
                bool isRead;
                try
                {
                    isRead = await node.Reads.ReadRangeAsync(route, ReadConsistency.Linearizable, TimeSpan.Zero, piece,
                        static (owned, piece) => piece.ReadAsync(owned.ForClients()),
                        new AwaitedKeys(piece.Keys(), LockPatience(piece.Left)) { Trace = recorded },
                        cancellationToken).ConfigureAwait(false);
                }
                catch (NodeException e) when (e.Error.LockedKeys is { Count: > 0 } locked)
                {
                    piece.GiveUp(locked);
                    recorded.Fail(e);
                    continue;
                }
                if (!isRead)
                {
                    permit.Release(WorkOutcome.Unmeasured);
                    await output.RoomAsync(cancellationToken).ConfigureAwait(false);
                    continue;
                }

                if (piece.Bytes is var bytes && !memory.TryHold(bytes))
                {
                    piece.Discard();
                    permit.Release(WorkOutcome.Unmeasured);
                    await memory.HoldAsync(bytes, cancellationToken).ConfigureAwait(false);
                    continue;
                }
                var requests = piece.Answered;
                var (buffer, gets) = piece.Take();
                SessionWire.Require(gets > 0);
                if (node.RangeReports.CountReads(range, gets) is { IsEmpty: false } selection)
                    SampleKeys(batch.Span, answered, gets, selection);
                var now = telemetry.End(answered, gets, error: null);
                telemetry.Calls.Operations.AddGets(recorded.Call, requests.Span, gets, buffer.Written, now);
                answered += gets;
                if (answered < header.Count) output.PostPart(buffer);
                else output.PostAndWrite(buffer);
                memory.Release();
            }
        }
        catch (Exception e)
        {
            outcome = WorkOutcome.Unmeasured;
            var error = ErrorOf(e);
            recorded?.Error = error.Code;
            output.Refuse(header, answered, error, telemetry);
        }
        finally
        {
            memory.Release();
            permit.Release(outcome);
        }
        try
        {
            recorded?.Dispose();
        }
        catch (Exception e)
        {
            output.ReportUnrecorded(e);
        }
    }

    private static ReadOnlyMemory<byte> FirstKey(ReadOnlyMemory<byte> batch)
    {
        var gets = new GetSequence(batch.Span);
        return gets.MoveNext() && batch.Span.Overlaps(gets.Current.Key, out var start)
            ? batch.Slice(start, gets.Current.Key.Length) : default;
    }

    /// <summary>
    /// Returns how long to wait for a locked key. The wait is short if the batch has other gets, which it would delay.
    /// </summary>
    private TimeSpan LockPatience(int gets) =>
        gets > 1 ? node.RoundTrips.Stretch(KeyLockTimeouts.BatchTimeout) : node.LeaderTimeout;

    // Whether the batch can use the fast path: it contains only linearizable gets of the newest value, with no other
    // request fields.
    public static bool Plain(ReadOnlySpan<byte> batch, in BatchHeader header)
    {
        for (var i = 0; i < header.Count; i++)
            if (header.Kinds[i] != OperationKind.Get) return false;
        foreach (var get in new GetSequence(batch))
            if (!get.Plain) return false;
        return true;
    }

    public static NodeError ErrorOf(Exception failure) => failure switch
    {
        NodeException refused => refused.Error,
        OperationCanceledException =>
            new NodeError(NodeErrorCode.DeadlineExceeded, "the read timed out, or its session stream was closed"),
        InvalidProtocolBufferException malformed =>
            new NodeError(NodeErrorCode.InvalidArgument, $"the batch is not well-formed protobuf: {malformed.Message}"),
        InvalidDataException => new NodeError(NodeErrorCode.Internal, failure.Message),
        _ => NodeError.Unexpected(failure, outcomeUnknown: false),
    };

    private static void SampleKeys(ReadOnlySpan<byte> batch, int skipped, int gets, RequestSelection selection)
    {
        var index = -skipped;
        foreach (var get in new GetSequence(batch))
        {
            if (selection.Includes(index)) selection.Add(get.Key);
            if (++index == gets) return;
        }
    }

    private async Task OneByOneAsync(Batch batch, RangeDescriptor range, BatchTelemetry telemetry,
        SessionOutput output, Reservation memory, Permit permit, CancellationToken cancellationToken)
    {
        // First send the responses that were delayed for batching, because a scan can occupy this thread for a long
        // time.
        output.EndHold();
        var buffer = new ResultBuffer(batch.Operations.Count * BytesPerGet);
        for (var i = 0; i < batch.Operations.Count; i++)
        {
            var operation = batch.Operations[i];
            var result = new OperationResult { Id = operation.Id };
            var key = operation.Get?.Key ?? operation.Scan?.Start;
            using var recorded =
                telemetry.Calls.Begin(telemetry.CallOf(i, 1, output.Origin, range), key?.Memory ?? default);
            recorded.SkipsSampling = key is null;
            try
            {
                if (buffer.Length >= SessionOutput.PieceBytesMax)
                {
                    output.PostPart(buffer);
                    memory.Release();
                    buffer = new ResultBuffer(SessionOutput.PieceBytesMax);
                }

                if (!output.HasRoom)
                {
                    permit.Release(WorkOutcome.Unmeasured);
                    await output.RoomAsync(cancellationToken).ConfigureAwait(false);
                }
                await AnswerAsync(operation, batch.TimeoutMs, range, result, recorded, memory, cancellationToken)
                    .ConfigureAwait(false);
            }
            catch (Exception e)
            {
                result.Error = Errors.ToProto(output.Report(ErrorOf(e)));
            }

            recorded.Error = (NodeErrorCode?)result.Error?.Code;
            telemetry.End(i, 1, recorded.Error);
            buffer.Write(result);
        }

        output.PostAndWrite(buffer);
    }

    private async ValueTask AnswerAsync(Operation operation, uint timeoutMilliseconds, RangeDescriptor range,
        OperationResult result, RecordedCall recorded, Reservation memory, CancellationToken cancellationToken)
    {
        switch (operation.OperationCase)
        {
            case Operation.OperationOneofCase.Get:
                result.Get =
                    await GetAsync(operation.Get, range, recorded, memory, cancellationToken).ConfigureAwait(false);
                break;
            case Operation.OperationOneofCase.Scan:
                var timeLimit = CallTimeLimit.Of(timeoutMilliseconds);
                result.Scan = await _scans.PageAsync(range, operation.Scan, recorded, memory, timeLimit,
                    time.Now + timeLimit, cancellationToken).ConfigureAwait(false);
                break;
            case Operation.OperationOneofCase.OpenSession:
                result.OpenSession =
                    await service.OpenSessionAsync(range, caller, time.Now + CallTimeLimit.Of(timeoutMilliseconds))
                        .ConfigureAwait(false);
                break;
            default:
                throw new NodeException(
                    new NodeError(NodeErrorCode.InvalidArgument,
                        "operation: the type is missing or unknown to this node"));
        }
    }

    private async ValueTask<GetResponse> GetAsync(GetRequest get, RangeDescriptor range, RecordedCall recorded,
        Reservation memory, CancellationToken cancellationToken)
    {
        if (GetBatchReader.KeyError(get.Key.Span, range.IsEtcd) is { } error) throw new NodeException(error);
        var query = new GetQuery(new RangeRoute(range.Id, range.Epoch), get.Key.Memory,
            (ReadConsistency)get.Consistency, TimeSpan.FromMilliseconds(get.MaxStalenessMs),
            get.Revision == 0 ? null : new Revision(get.Revision)) { Trace = recorded };
        var answer = await BudgetedReads.GetAsync(node, query, memory, cancellationToken).ConfigureAwait(false);
        recorded.Bytes = answer.Value?.Value.Length ?? 0;
        var clock = new TtlClock(node, range.Group);
        return new GetResponse
        {
            Header = new ResponseHeader { Revision = answer.Revision.Value },
            Kv = answer.Value is { } value ? CommandResponses.ToProto(value, clock) : null,
            Contended = node.Turns.Contended.Contains(range.Keyspace, get.Key.Span),
        };
    }
}
