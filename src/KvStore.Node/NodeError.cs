using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Refusals;

namespace KvStore.Node;

/// <summary>
/// The reason why an operation failed. If <see cref="OutcomeUnknown"/> is set, a write was proposed and may or may not
/// take effect. Otherwise it definitely has no effect.
/// </summary>
public sealed record NodeError(NodeErrorCode Code, string Message)
{
    internal static NodeError Stopping { get; } =
        new(NodeErrorCode.Unavailable, "the node is stopping") { Reason = NodeErrorReason.Stopping };

    /// <summary>The text for people. It is shortened if it quotes a long input.</summary>
    public string Message { get; init => field = ErrorText.Shorten(value); } = ErrorText.Shorten(Message);

    /// <summary>The cause, for code that must distinguish errors. Such code never examines the message.</summary>
    public NodeErrorReason Reason { get; init; } = NodeErrorReason.Other;
    public bool OutcomeUnknown { get; init; }
    public TimeSpan RetryAfter { get; init; }
    public StateMachine.Placement.RangeDescriptor? Range { get; init; }
    /// <summary>
    /// The name of the keyspace that <see cref="Range"/> belongs to. Clients need it because they cache routes by
    /// keyspace name.
    /// </summary>
    public string? Keyspace { get; init; }
    /// <summary>
    /// For a watch that fails with <see cref="NodeErrorCode.Compacted"/>, the last compacted revision. A new watch may
    /// begin at the next revision.
    /// </summary>
    public Storage.Engine.Revision? CompactRevision { get; init; }
    /// <summary>For <see cref="NodeErrorCode.NotColocated"/>, the keys that are not colocated.</summary>
    public NonColocatedKeys? Keys { get; init; }
    /// <summary>For <see cref="NodeErrorReason.OutOfBounds"/>, the stored integer.</summary>
    public long? CurrentValue { get; init; }
    /// <summary>For <see cref="NodeErrorReason.ClusterVersionTooLow"/>, the version that enables the feature.</summary>
    public uint RequiredClusterVersion { get; init; }

    /// <summary>For <see cref="NodeErrorReason.MemoryFull"/>, whether a retry would be refused too.</summary>
    public bool NeedsSmallerRequest { get; init; }

    /// <summary>For the reasons that concern an index, its name.</summary>
    public string? Index { get; init; }

    /// <summary>For <see cref="NodeErrorReason.UniqueViolation"/>, the taken values as a JSON array.</summary>
    public string? IndexValues { get; init; }

    /// <summary>For a read that timed out waiting for key locks, the keys that are still locked.</summary>
    public IReadOnlyList<KeySpan>? LockedKeys { get; init; }

    /// <summary>The node that leads the group, or none if it is unknown.</summary>
    public NodeId LeaderNode { get; init; }

    /// <summary>For the <see cref="PendingDenials"/>, the text that the confirmed denial has.</summary>
    internal string? PendingDenial { get; init; }

    /// <summary>Whether the call must be repeated with a confirmed map. A call that had an effect cannot be.</summary>
    internal bool NeedsConfirmedMap => PendingDenial is not null && !OutcomeUnknown;

    /// <summary>For <see cref="Unexpected"/>, the exception, until it has been logged and counted.</summary>
    internal Exception? Cause { get; init; }

    /// <summary>
    /// Returns the error of a request whose code has thrown an unexpected exception. It omits the exception's message,
    /// which may quote data that the caller must not see.
    /// </summary>
    internal static NodeError Unexpected(Exception cause, bool outcomeUnknown) => new(NodeErrorCode.Internal,
        $"the request failed with an internal error ({cause.GetType().Name}); report it with the nodes' logs")
    {
        Reason = NodeErrorReason.InternalError, OutcomeUnknown = outcomeUnknown, Cause = cause,
    };

    public static NodeError Of(CommandRefusal refusal)
    {
        ArgumentNullException.ThrowIfNull(refusal);
        var code = refusal.Status == CommandStatus.NotColocated
            ? NodeErrorCode.NotColocated : NodeErrorCode.InvalidArgument;
        return new NodeError(code, refusal.Message) { Keys = refusal.Keys, Reason = ReasonOf(refusal.Cause) };
    }

    /// <summary>
    /// Returns the error for a refused command, with the fallback message if its result has none. It does not throw,
    /// because workers call it, and a refusal that cannot be decoded or formatted must fail only its request.
    /// </summary>
    internal static NodeError OfRefusal(NodeErrorCode code, in CommandResult result, string fallback)
    {
        try
        {
            return Describe(code, result, fallback);
        }
        catch (Exception e)
        {
            return Unexpected(e, outcomeUnknown: false);
        }
    }

    /// <summary>
    /// Returns the error of a refused administrative change. No session records the result of an earlier attempt, and
    /// a concurrent change can make the repetition fail, so the refusal proves nothing about that attempt.
    /// </summary>
    internal static NodeError OfRefusedChange(in CommandResult result) =>
        OfRefusal(NodeErrorCode.FailedPrecondition, result, "the change was refused")
            with { OutcomeUnknown = result.HasUnansweredAttempt };

    private static NodeError Describe(NodeErrorCode code, in CommandResult result, string fallback) =>
        result.ReadRefusal() is { } refusal
            ? new NodeError(code, refusal.Message)
            {
                Reason = (NodeErrorReason?)refusal.Update?.Failure ?? ReasonOf(refusal.Cause),
                CurrentValue = refusal.Update?.CurrentValue,
                NeedsSmallerRequest = refusal.Cause == RefusalCode.TooManyIndexChanges,
                Index = (ReasonOf(refusal.Cause) is NodeErrorReason.UniqueViolation or NodeErrorReason.NotIndexable
                    || refusal.Cause is RefusalCode.UniqueIndexNotBuilt or RefusalCode.UniqueIndexFailed)
                    && refusal.Find(refusal.Cause) is { Arguments: [{ Value: string index }, ..] } ? index : null,
                IndexValues = refusal.Find(RefusalCode.UniqueViolation) is { Arguments: [_, { Value: byte[] entry }] }
                    ? StateMachine.Indexes.IndexValues.Describe(entry) : null,
            }
            : new NodeError(code, fallback);

    private static NodeErrorReason ReasonOf(RefusalCode cause) => cause switch
    {
        RefusalCode.DuplicateKey => NodeErrorReason.DuplicateKey,
        RefusalCode.NoValueToKeep or RefusalCode.NoLeaseToKeep => NodeErrorReason.KeyNotFound,
        RefusalCode.IdempotencyKeyReused => NodeErrorReason.IdempotencyKeyReused,
        RefusalCode.ResultDiscarded => NodeErrorReason.ResultDiscarded,
        RefusalCode.Migrating => NodeErrorReason.Migrating,
        RefusalCode.ClusterIsStandby or RefusalCode.ClusterIsReadOnly or RefusalCode.ClusterIsRestoring =>
            NodeErrorReason.Standby,
        RefusalCode.StandbyIsLoading => NodeErrorReason.StandbyLoading,
        RefusalCode.LeaseTableFull => NodeErrorReason.LeaseTableFull,
        RefusalCode.UniqueViolation => NodeErrorReason.UniqueViolation,
        >= RefusalCode.RecordNotJson and <= RefusalCode.TooManyEntries or RefusalCode.RequiredFieldMissing
            or RefusalCode.FlawedRecord => NodeErrorReason.NotIndexable,
        RefusalCode.IndexExists => NodeErrorReason.AlreadyExists,
        RefusalCode.IndexIsBeingDropped or RefusalCode.UniqueIndexNotBuilt or RefusalCode.UniqueIndexFailed =>
            NodeErrorReason.IndexNotReady,
        // From release 0.5.0 on, the .NET SDK deletes an interval in smaller pieces after this reason.
        RefusalCode.TooManyIndexChanges => NodeErrorReason.MemoryFull,
        _ => NodeErrorReason.Other,
    };
}

/// <summary>A <see cref="NodeError"/> thrown from a read.</summary>
public sealed class NodeException(NodeError error) : Exception(error.Message, error.Cause)
{
    public NodeException(NodeErrorCode code, string message) : this(new NodeError(code, message))
    {
    }

    public NodeError Error { get; } = error;

    public static NodeException Invalid(string message) => new(NodeErrorCode.InvalidArgument, message);

    /// <summary>Like <see cref="NodeError.OfRefusedChange"/>, but with the caller's code and message.</summary>
    internal static NodeException Refused(in CommandResult result, NodeErrorCode code, string message) =>
        new(new NodeError(code, message) { OutcomeUnknown = result.HasUnansweredAttempt });
}
