using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;

namespace KvStore.Node.Transactions;

/// <summary>
/// The decisions of the <see cref="Coordinator"/>, as pure functions (docs/internals/transactions.md). The answers of a
/// round determine its <see cref="RoundOutcome"/>, and <see cref="Next"/> maps that outcome to a step.
/// </summary>
internal static class CoordinatorRules
{
    /// <summary>After this many failed checks, a read-only transaction goes through the log.</summary>
    private const int FailedChecksMax = 3;

    public static NextStep Next(CommitProtocol protocol, RoundOutcome outcome, Locality locality)
    {
        var isOrdered = protocol == CommitProtocol.Ordered;
        var isParallel = protocol == CommitProtocol.Parallel;
        // Both an ordered attempt and a plain write can wait for locks, and depend on no prediction.
        var fallBack = locality == Locality.Local ? NextStep.ProposePlain : NextStep.RunOrdered;
        return outcome switch
        {
            RoundOutcome.Succeeded => NextStep.RunRound,
            // A read continues, because its check waits for the lock.
            RoundOutcome.PreviewLocked => isParallel ? fallBack : NextStep.RunRound,
            RoundOutcome.KeyLocked => isOrdered ? NextStep.Fail : fallBack,
            RoundOutcome.Aborted => isOrdered ? NextStep.Restart : fallBack,
            RoundOutcome.TermEnded => NextStep.Restart,
            RoundOutcome.RangeMoved => NextStep.AwaitRange,
            RoundOutcome.IndexMoved => NextStep.AwaitIndex,
            RoundOutcome.Failed => NextStep.Fail,
            RoundOutcome.Complete when protocol == CommitProtocol.Read => NextStep.CheckRead,
            RoundOutcome.Complete when isParallel && locality != Locality.Remote => NextStep.ProposePlain,
            RoundOutcome.Complete => NextStep.Decide,
            RoundOutcome.Mispredicted => fallBack,
            RoundOutcome.IndexMissing => isOrdered ? NextStep.AwaitIndex : fallBack,
            RoundOutcome.IndexConditionFalse => isOrdered ? NextStep.RunWithFalseCondition : fallBack,
            RoundOutcome.LoadRefused => NextStep.RunHalfOfLoad,
            RoundOutcome.Unchanged => NextStep.AnswerRead,
            RoundOutcome.Changed => NextStep.Reread,
            RoundOutcome.CheckAbandoned => fallBack,
            RoundOutcome.DecideUnavailable => isParallel ? fallBack : NextStep.Fail,
            RoundOutcome.Decided => NextStep.Answer,
            _ => throw new ArgumentOutOfRangeException(nameof(outcome)),
        };
    }

    /// <summary>The outcome of a preview, a Prepare or a Rerun. A round has that of its first failed step.</summary>
    public static RoundOutcome OfStep(CommandStatus status, NodeError? error, bool leadsTerm, bool hasIndexParts) =>
        error is not null ? RoundOutcome.Failed : status switch
        {
            CommandStatus.Ok => leadsTerm ? RoundOutcome.Succeeded : RoundOutcome.TermEnded,
            CommandStatus.KeyLocked => RoundOutcome.KeyLocked,
            CommandStatus.Aborted => RoundOutcome.Aborted,
            CommandStatus.EpochNotMatch => hasIndexParts ? RoundOutcome.IndexMoved : RoundOutcome.RangeMoved,
            _ => RoundOutcome.Failed,
        };

    /// <summary>The outcome of an attempt that has run all its rounds.</summary>
    public static RoundOutcome OfLastRound(AttemptRounds rounds) => rounds switch
    {
        { IsComplete: true } => RoundOutcome.Complete,
        { Entries.LacksIndex: true } => RoundOutcome.IndexMissing,
        { Entries.FalseCondition: not null } => RoundOutcome.IndexConditionFalse,
        _ => RoundOutcome.Mispredicted,
    };

    /// <param name="areUnchanged">The result of a read's check, or null if a group did not answer.</param>
    /// <param name="failedChecks">The number of earlier checks that the read has failed.</param>
    public static RoundOutcome OfCheck(bool? areUnchanged, int failedChecks) => areUnchanged switch
    {
        true => RoundOutcome.Unchanged,
        false when failedChecks + 1 < FailedChecksMax => RoundOutcome.Changed,
        _ => RoundOutcome.CheckAbandoned,
    };

    public static RoundOutcome OfDecide(CommandStatus status, NodeError? error) => (error, status) switch
    {
        ({ OutcomeUnknown: false, Code: NodeErrorCode.Unavailable }, _) => RoundOutcome.DecideUnavailable,
        (not null, _) => RoundOutcome.Failed,
        (_, CommandStatus.Aborted) => RoundOutcome.Aborted,
        (_, CommandStatus.EpochNotMatch) => RoundOutcome.RangeMoved,
        _ => RoundOutcome.Decided,
    };
}
