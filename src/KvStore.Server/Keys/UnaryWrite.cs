using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Telemetry;
using KvStore.StateMachine.Commands;

namespace KvStore.Server.Keys;

/// <summary>A batch of one command that one caller awaits.</summary>
internal abstract class UnaryWrite(WriteCompletions completions) : WriteBatch
{
    /// <summary>1 once the outcome is known: the node tells it once (<see cref="WriteBatch"/>).</summary>
    private int _decided;

    /// <summary>Has other writes wait for this one's outcome; null before it was proposed.</summary>
    public WriteProposals? ProposedBy { private get; set; }

    protected CommandResult Result { get; private set; }

    protected NodeError? Error { get; private set; }

    public override void Applied(ReadOnlySpan<CommandResult> results)
    {
        Result = results[0];
        Decide();
    }

    public override void Failed(NodeError error)
    {
        Error = error;
        Decide();
    }

    public required Operation.OperationOneofCase Kind { get; init; }

    /// <summary>When the node had read it.</summary>
    public required MonotonicTime Begin { get; init; }

    /// <summary>Its caller is told now.</summary>
    public void LookAtTime(SlowCalls slow, MonotonicTime now) => slow.Look(Kind, 1, Begin, now, Times, Error?.Code);

    /// <summary>Tells the caller, which goes on within it.</summary>
    public abstract void Complete();

    private void Decide()
    {
        Invariant.That(Interlocked.Exchange(ref _decided, 1) == 0, "a write has one outcome");
        ProposedBy?.Decided();
        completions.Add(this);
    }
}
