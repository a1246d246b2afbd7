using Grpc.Core;
using KvStore.Node;
using KvStore.Node.Routing;
using KvStore.Node.Time;
using KvStore.Node.Workers;
using KvStore.Protocol;
using KvStore.Protocol.Wire;
using KvStore.Raft;
using KvStore.Server.Access;
using KvStore.Server.Batches;
using KvStore.Server.Forwarding;
using KvStore.Server.Guards;
using KvStore.Server.Keys;
using KvStore.Server.Overload;
using KvStore.Server.Requests;
using KvStore.Server.Telemetry;
using KvStore.Server.Workers;
using KvStore.Shared.Wire;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Ranges;

namespace KvStore.Server.Session;

/// <summary>
/// Implements kvstore.v1.Kv/Session, which receives batches and returns their results in any order. The bytes of a
/// write batch go into the log unchanged.
/// </summary>
internal sealed class SessionService(KvNode node, RangeResolver ranges, KvService service, RequestLimits limits,
    KeyspaceNames keyspaces, SessionCounts counts, AccessGate gate, AdmissionController controller, ITimeSource time)
{
    private readonly Node.Keyspaces.SpaceAlarms _space = node.SpaceAlarms;

    public async Task Session(IAsyncStreamReader<RawRequest> requests, IServerStreamWriter<RawResponse> responses,
        RequestContext context)
    {
        using var call = new CancellableCall(context);
        try
        {
            await ServeAsync(requests, responses, call).ConfigureAwait(false);
        }
        catch (Exception e) when (call.EndedBy is not null && Errors.IsCancellation(e))
        {
            throw new NodeException(call.EndedBy);
        }
        if (call.EndedBy is { } error) throw new NodeException(error);
    }

    private async Task ServeAsync(IAsyncStreamReader<RawRequest> requests, IServerStreamWriter<RawResponse> responses,
        CancellableCall context)
    {
        var caller = context.Caller;
        var output = new SessionOutput(responses,
            gate.IsOn ? bytes => gate.RateLimiter?.ChargeResponse(caller, bytes) : null)
        {
            IsBulk = context.Request.CallHeader(CallHeaders.Bulk) is not null, Memory = node.Memory,
            Origin = CallOrigins.Of(context), Call = context.Memory, Context = context,
            Disclose = gate.IsOn ? error => gate.Disclose(caller, error) : null,
        };
        var (reads, access) =
            (new SessionReads(node, ranges, service, caller, time), new BatchAccess(gate, ranges, caller));
        var admission = new BatchAdmission(controller, context, time);
        var throttle = output.IsBulk ? new BulkThrottle(node.Admission, time, Ambient.Delay) : null;
        while (await admission.EndTurnIfIdle(requests.MoveNext(context.CancellationToken)).ConfigureAwait(false))
        {
            try
            {
                var request = requests.Current.Bytes;
                var traces = OperationTelemetry.IsOn ? SessionTraces.Read(request) : null;
                access.BeginRequest();
                admission.BeginRequest();
                for (var place = 0; place < request.Length;)
                {
                    if (!output.HasRoom) await output.RoomAsync(context.CancellationToken).ConfigureAwait(false);
                    if (access.AwaitsUsers) await access.RefreshAsync(context.CancellationToken).ConfigureAwait(false);
                    if (admission.IsWaiting) await admission.WaitAsync().ConfigureAwait(false);
                    using (InlineWorkerExecution.Collect())
                    using (output.Hold())
                        place = Handle(request, place, traces, reads, access, admission, output,
                            context.CancellationToken);
                }
                if (throttle is not null)
                    await throttle.PauseAfterAsync(request.Length, context.CancellationToken).ConfigureAwait(false);
            }
            catch (InvalidDataException e)
            {
                throw Errors.WithStatus(StatusCode.Internal, e.Message);
            }
        }

        await output.DrainedAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// Handles batches until the response queue is full, or a batch must wait for its admission or for a refresh of the
    /// users.
    /// </summary>
    /// <param name="traces">The callers' trace contexts, or null if telemetry has no listener.</param>
    /// <returns>The offset of the next batch, or the length of the request if all batches were handled.</returns>
    private int Handle(byte[] request, int from, SessionTraces? traces, SessionReads reads, BatchAccess access,
        BatchAdmission admission, SessionOutput output, CancellationToken cancellationToken)
    {
        var reader = new WireReader(request.AsSpan(from));
        for (var at = 0; output.HasRoom && reader.TryReadTag(out var tag); at = reader.Position)
        {
            if (tag >> 3 != 1)
            {
                reader.Skip(tag);
                continue;
            }

            var bytes = reader.ReadBytes();
            SessionWire.Require(request.AsSpan().Overlaps(bytes, out var start) || bytes.IsEmpty);
            ReadOnlyMemory<byte> batch = request.AsMemory(start, bytes.Length);
            var header = BatchHeader.Read(batch.Span);
            if (header.Count == 0) continue;
            if (admission.TryDecide(batch.Span, header) is not var (permit, refusal)) return from + at;
            try
            {
                if (permit is null)
                {
                    Refuse(header, refusal!, BatchTelemetry.Begin(counts, header, time.Now, traces, keyspaces), output);
                }
                else if (!gate.IsOn || Admit(ref batch, ref header, traces, access, output))
                {
                    var admitted = new AdmittedBatch(permit, admission.DeadlineOf(header));
                    Start(batch, header, admitted, traces, reads, output, cancellationToken);
                }
                else
                {
                    permit.Release(WorkOutcome.Unmeasured);
                    if (access.AwaitsUsers) return from + at;
                }
            }
            catch (Exception e) when (e is not InvalidDataException && RequestFailures.IsConfined(e))
            {
                // Only this batch fails, because the stream carries the calls of a whole client. A batch that was split
                // may have been proposed in part.
                permit?.Release(WorkOutcome.Unmeasured);
                var error = SessionReads.ErrorOf(e) with { OutcomeUnknown = header.HasWrites };
                output.Opened();
                output.Refuse(header.Ids.AsSpan(0, header.Count), error);
            }
        }

        SessionWire.Require(!reader.Malformed);
        return from + reader.Position;
    }

    /// <summary>
    /// Starts to serve an admitted batch. Each response is opened directly before the call that completes it, so that
    /// an exception leaves none pending.
    /// </summary>
    private void Start(ReadOnlyMemory<byte> batch, in BatchHeader header, AdmittedBatch admitted, SessionTraces? traces,
        SessionReads reads, SessionOutput output, CancellationToken cancellationToken)
    {
        if (header.HasTransactions && !TryMarkCrossings(ref batch, header, traces, output))
        {
            admitted.Permit.Release(WorkOutcome.Unmeasured);
            return;
        }
        if (!header.HasReads && Split(batch.Span, header) is { } parts)
        {
            admitted.Permit.Divide(parts.Count);
            foreach (var part in parts) WritePart(part, admitted, traces, output);
            return;
        }
        var telemetry = BatchTelemetry.Begin(counts, header, time.Now, traces, keyspaces);
        if (header.HasWrites) Write(batch, header, admitted, telemetry, output);
        else
        {
            output.Opened();
            _ = reads.AnswerAsync(batch, header, telemetry, output, admitted.Permit, cancellationToken);
        }
    }

    /// <summary>Returns the batches that replace a batch of writes, or null if it can be proposed as it is.</summary>
    private List<ReadOnlyMemory<byte>>? Split(ReadOnlySpan<byte> batch, in BatchHeader header) =>
        header is { Count: > 1, MayDelete: true } && node.Map?.Find(new RangeId(header.Range)) is { } range
        && (_space.RefusesGrowth(range.Group) || (header.HasTransactions && _space.LimitsDeletions(range)))
            ? BatchSplit.Singly(batch) : BatchSplit.Of(batch, header);

    /// <summary>
    /// Answers the refused operations and removes them from the batch. Returns false if nothing is to be executed.
    /// </summary>
    private bool Admit(ref ReadOnlyMemory<byte> batch, ref BatchHeader header, SessionTraces? traces,
        BatchAccess access, SessionOutput output)
    {
        var admitted = access.Admit(ref batch, ref header);
        foreach (var (part, error) in access.Refused)
            Refuse(part, error, BatchTelemetry.Begin(counts, part, time.Now, traces, keyspaces), output);
        return admitted;
    }

    /// <summary>
    /// Sets <c>across_ranges</c> on the batch's transactions that may span ranges. If this node's cluster map does not
    /// contain the batch's range yet, the method cannot decide that, so it refuses the batch and returns false. If the
    /// batch were forwarded unmarked, the map could catch up before the proposal, and the transaction would then fail
    /// when it is applied.
    /// </summary>
    private bool TryMarkCrossings(ref ReadOnlyMemory<byte> batch, in BatchHeader header, SessionTraces? traces,
        SessionOutput output)
    {
        if (node.Map is not { } map) return true;
        var route = new RangeRoute(new RangeId(header.Range), header.Epoch);
        var known = map.Find(route.Range);
        // A lone transaction is marked after its validation, so that it is parsed only once.
        if (known is not null && header.Count == 1) return true;
        if ((known ?? HandOffRouting.FindPromised(map, route)) is { } range)
            batch = CrossRangeMarker.Mark(batch, range);
        else if (header.Range > map.LastRange.Value)
        {
            Refuse(header, new NodeError(NodeErrorCode.EpochNotMatch, $"route: there is no range {header.Range}"),
                BatchTelemetry.Begin(counts, header, time.Now, traces, keyspaces), output);
            return false;
        }
        return true;
    }

    private static void Refuse(in BatchHeader header, NodeError error, in BatchTelemetry telemetry,
        SessionOutput output)
    {
        output.Opened();
        output.Refuse(header, first: 0, error, telemetry);
    }

    private void WritePart(ReadOnlyMemory<byte> part, AdmittedBatch admitted, SessionTraces? traces,
        SessionOutput output)
    {
        var header = BatchHeader.Read(part.Span);
        Write(part, header, admitted, BatchTelemetry.Begin(counts, header, time.Now, traces, keyspaces), output);
    }

    private void Write(ReadOnlyMemory<byte> batch, in BatchHeader header, AdmittedBatch admitted,
        in BatchTelemetry telemetry, SessionOutput output)
    {
        var range = node.Map?.Find(new RangeId(header.Range));
        if (Validate(batch, header, range, output, out var validated) is { } refusal)
        {
            admitted.Permit.Release(WorkOutcome.Unmeasured);
            Refuse(header, refusal, telemetry, output);
            return;
        }

        var write = new SessionWrite(output, header.Ids, header.Kinds, telemetry, range, admitted.Permit)
        {
            Commands = header is { Count: 1, HasTransactions: true } && range is not null
                ? CrossRangeMarker.Mark(validated, range) : validated,
            IsBulk = output.IsBulk,
            Origin = output.Origin,
            Deadline = admitted.Deadline,
        };
        output.Opened();
        node.Writes.Propose(write);
    }

    /// <summary>Returns why a batch with writes cannot be proposed, or null if it can.</summary>
    private NodeError? Validate(ReadOnlyMemory<byte> batch, in BatchHeader header, RangeDescriptor? range,
        SessionOutput output, out ValidatedCommands validated)
    {
        validated = default;
        if (header.HasReads)
            return new NodeError(NodeErrorCode.InvalidArgument,
                "batch: writes and reads cannot be mixed; send them in separate batches");

        // While the memory budget is exceeded, refuse writes that can have large results. A result cannot wait for
        // memory once the write is applied, and waiting here would delay the session's other batches.
        if (output.Call.Budget is { IsOverdrawn: true } && header.Kinds.Take(header.Count)
            .Any(static kind => kind is OperationKind.Transaction or OperationKind.CompareAndSwap))
            return node.Memory.Error("clients have not read large results yet; try again later") with
            {
                RetryAfter = TimeSpan.FromMilliseconds(100),
            };

        if (limits.Check(batch, range, out validated) is not { } refusal) return null;
        // If this node does not know the range yet, it may belong to a new etcd keyspace with higher limits. If the
        // batch fits those limits, return an error that makes the caller retry.
        return range is null && limits.SuitsEtcd(batch)
            ? new NodeError(NodeErrorCode.EpochNotMatch, $"route: there is no range {header.Range}")
            : NodeError.Of(refusal);
    }

    private readonly record struct AdmittedBatch(Permit Permit, MonotonicTime Deadline);
}
