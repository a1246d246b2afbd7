using Google.Protobuf;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Standby;

namespace KvStore.StateMachine.CrossRange;

/// <summary>
/// Evaluates parts that hold no locks, and changes no replicated state. A leader previews a part between two entries,
/// and every replica confirms that result when it applies the Decide. Only the apply worker uses it.
/// </summary>
internal sealed class PartPreviews(PreparedTransactionTable parts, ParticipantExecutor runner,
    RangeCommandsApplier writes, EntryWriter entries, EntryContext entry)
{
    /// <summary>The size limit of a previewed transaction and of each result, because a Decide carries both.</summary>
    public const int BytesMax = 256 << 10;

    /// <summary>
    /// The limit on visited keys, because other groups wait for a preview. It must never change, because apply checks
    /// it.
    /// </summary>
    private const int KeysMax = 2048;

    /// <summary>Returns a <see cref="PartResult"/>, or Aborted if the part must be prepared instead.</summary>
    public CommandResult Preview(PreparePart part, ulong groupTime, uint clusterVersion)
    {
        entry.ResetLimits(clusterVersion);
        if (Locate(part) is not { } located || Evaluate(located, groupTime) is not { } result
            || result.CalculateSize() > BytesMax)
            return new CommandResult(CommandStatus.Aborted, default);
        result.PreviewedAtUs = groupTime;
        result.Revisions.AddRange(located.Shares.Select(share => share.Range.Revision.Value));
        return new CommandResult(CommandStatus.Ok, default)
        {
            IsUnlocked = IsUnlocked(located), Response = result.ToByteArray(),
        };
    }

    /// <summary>
    /// Returns the part if it is unlocked and still has the result of its preview, and otherwise null. Writing it in
    /// the same command then cannot fail.
    /// </summary>
    public LocatedPart? Confirm(PreviewedPart previewed) =>
        Locate(previewed.Part) is { } located && IsUnlocked(located)
        && Evaluate(located, previewed.Result.PreviewedAtUs) is { } result && AreSame(result, previewed.Result)
            ? located : null;

    private bool AreSame(PartResult result, PartResult previewed)
    {
        var messages = MessageEquality.DuringApply(entry.ClusterVersion);

        return result.Truths == previewed.Truths
            && messages.Equals(result.Run, previewed.Run)
            && messages.Equals(result.EntryCheck, previewed.EntryCheck);
    }

    private bool IsUnlocked(LocatedPart part) => parts.FindBlockerOfTransaction(part.Locks, ByteString.Empty) is null;

    private LocatedPart? Locate(PreparePart part) =>
        !writes.IsBlocked && RefusedWrites.Check(entry, new GroupCommand { PreparePart = part }, map: null) is null
        && runner.Locate(part) is { } shares && !shares.Exists(share => entry.MustPostpone(share.Transaction))
            ? new LocatedPart(part, shares, KeyLocks.Of(part, shares.Select(share => share.Transaction))) : null;

    /// <summary>Evaluates the part at the time of its preview, because results contain remaining TTLs.</summary>
    private PartResult? Evaluate(LocatedPart part, ulong groupTime)
    {
        if (part.Command.IndexChanges is { } changes) return new() { EntryCheck = entries.Check(part.Shares, changes) };
        (var now, entry.Now) = (entry.Now, groupTime);
        var result = runner.Evaluate(part.Command, part.Shares, holder: null, KeysMax);
        entry.Now = now;
        return result.KeysVisited + result.Run.KeysVisited > KeysMax ? null : result;
    }
}
