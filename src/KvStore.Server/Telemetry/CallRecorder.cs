using KvStore.Node;
using KvStore.Node.Measures;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.Server.Requests;
using KvStore.Server.Telemetry.Sampling;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Telemetry;

/// <summary>
/// Records every call on keys for <c>kvctl top</c> and <c>kvctl slow</c>, at the node that serves it. Only a slow call
/// that is kept allocates memory. Thread-safe.
/// </summary>
internal sealed class CallRecorder(SlowCalls slow, ITimeSource time)
{
    public OperationSampler Operations { get; } = new(time.Now);

    /// <summary>
    /// The sampled lock waits. Each sample is one wait, and its amount is the duration in microseconds.
    /// </summary>
    public Sampler LockWaits { get; } = new(time.Now);

    public MonotonicTime Now => time.Now;

    /// <summary>Starts to record a call that has just arrived.</summary>
    public RecordedCall Begin(string operation, CallOrigin origin, RangeDescriptor? range, ReadOnlyMemory<byte> key) =>
        Begin(new ServedCall(operation, origin, range, time.Now), key);

    public RecordedCall Begin(in ServedCall call, ReadOnlyMemory<byte> key) => RecordedCall.Rent(this, call, key);

    /// <param name="results">Empty if the batch has failed as a whole.</param>
    public void Record(in ServedCall call, WriteBatch batch, ReadOnlySpan<CommandResult> results, NodeErrorCode? error,
        MonotonicTime now)
    {
        if (!IsMisrouted(error)) Operations.AddWrites(call, batch.Commands, results, now);
        var isSlow = slow.IsSlow(now - call.Begin);
        if (!isSlow && batch.Stages.LockWait == TimeSpan.Zero) return;
        var key = FirstKeyOf(batch.Commands.Bytes.Span);
        AddLockWait(call, key, batch.Stages, now);
        if (!isSlow) return;
        foreach (ref readonly var result in results) error ??= CommandResponses.ErrorOf(result)?.Code;
        slow.Add(call with { MaySpanGroups = batch.Commands.AcrossRanges }, key, batch.Stages, CallStage.Queue, error,
            now);
    }

    public void Record(RecordedCall ended)
    {
        var (call, now) = (ended.Call, time.Now);
        if (!ended.SkipsSampling && !IsMisrouted(ended.Error))
            Operations.Add(call.Origin, call.Keyspace, ended.Key.Span, ended.Key.Length + ended.Bytes, now);
        AddLockWait(call, ended.Key.Span, ended.Stages, now);
        if (slow.IsSlow(now - call.Begin))
            slow.Add(call, ended.Key.Span, ended.Stages, CallStage.Other, ended.Error, now);
    }

    /// <summary>Adds a wait that has just ended.</summary>
    public void AddLockWait(CallOrigin origin, KeyspaceId keyspace, ReadOnlySpan<byte> key, TimeSpan waited,
        MonotonicTime now)
    {
        var (selection, microseconds) = (LockWaits.Select(now), (long)waited.TotalMicroseconds);
        if (selection.Takes(microseconds))
            LockWaits.Add(selection, origin, keyspace, key, count: 1, microseconds);
    }

    private void AddLockWait(in ServedCall call, ReadOnlySpan<byte> key, in CallStages stages, MonotonicTime now)
    {
        if (stages.LockWait == TimeSpan.Zero) return;
        AddLockWait(call.Origin, call.Keyspace, stages.Conflict is { } conflict ? conflict.Key.Span : key,
            stages.LockWait, now);
    }

    /// <summary>
    /// Whether the call reached the wrong node. Such a call is recorded by the node that serves the retry.
    /// </summary>
    private static bool IsMisrouted(NodeErrorCode? error) =>
        error is NodeErrorCode.NotLeader or NodeErrorCode.EpochNotMatch;

    private static ReadOnlySpan<byte> FirstKeyOf(ReadOnlySpan<byte> batch)
    {
        var commands = RangeCommandsView.CommandBytesOf(batch);
        if (!commands.MoveNext()) return default;
        var first = CommandView.Read(commands.Current);
        return first.Kind == CommandKind.Transaction ? TransactionKeys.FirstOf(first.Transaction) : first.Key;
    }
}
