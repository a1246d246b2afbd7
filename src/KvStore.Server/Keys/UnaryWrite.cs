using KvStore.Node;
using KvStore.Protocol.Wire;
using KvStore.Raft;
using KvStore.Server.Telemetry;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Keys;

/// <summary>A batch that one caller awaits. Except for <see cref="OrderedWrites"/>, it has one command.</summary>
internal abstract class UnaryWrite(WriteCompletions completions, RangeDescriptor? range = null) : WriteBatch
{
    /// <summary>
    /// Set to 1 when the outcome is known. The node reports it exactly once (<see cref="WriteBatch"/>).
    /// </summary>
    private int _decided;
    private CommandResult _result;

    /// <summary>The batcher that counts this write as in flight, if any.</summary>
    public WriteProposals? ProposedBy { private get; set; }

    protected RangeDescriptor? Range => range;

    protected CommandResult Result => _result;

    protected NodeError? Error { get; private set; }

    public override void Applied(ReadOnlySpan<CommandResult> results)
    {
        _result = results[0];
        Decide();
    }

    public override void Failed(NodeError error)
    {
        Error = error;
        Decide();
    }

    public required OperationKind Kind { get; init; }

    /// <summary>The time at which the node received the write.</summary>
    public required MonotonicTime Begin { get; init; }

    /// <summary>Called just before the response is sent. An exception fails this write alone.</summary>
    public void Record(CallRecorder calls, MonotonicTime now)
    {
        try
        {
            calls.Record(new ServedCall(SessionCounts.NameOf(Kind), Origin, range, Begin), this,
                Error is null ? Results() : [], Error?.Code, now);
        }
        catch (Exception e)
        {
            Error = NodeError.Unexpected(e, Error?.OutcomeUnknown ?? true);
        }
    }

    /// <summary>Completes the caller's task, whose continuation runs inline.</summary>
    public abstract void Complete();

    internal override void BeginsToWait() => EndFlight();

    protected virtual ReadOnlySpan<CommandResult> Results() => new(in _result);

    private void EndFlight()
    {
        ProposedBy?.Decided();
        ProposedBy = null;
    }

    private void Decide()
    {
        Invariant.That(Interlocked.Exchange(ref _decided, 1) == 0, "a write has one outcome");
        EndFlight();
        completions.Add(this);
    }
}
