using KvStore.StateMachine.Commands;

namespace KvStore.Simulation.Clients;

/// <summary>What a client finally knows about its write.</summary>
internal readonly record struct WriteOutcome(WriteKnowledge Knowledge, CommandResult Result)
{
    public bool IsDone => Knowledge == WriteKnowledge.Done;
}

internal enum WriteKnowledge
{
    /// <summary>The write was applied once, with the given result.</summary>
    Done,
    /// <summary>The write was not applied and never will be.</summary>
    Failed,
    Unknown,
}
