using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.CrossRange;

/// <summary>
/// The steps of one attempt up to its Decide, for each <see cref="CommitProtocol"/>. The steps of a round run at the
/// same time, and their results determine the next round. This class sends nothing itself. Not thread-safe.
/// </summary>
internal sealed class AttemptRounds(TransactionPlan plan, AttemptId id, CommitProtocol protocol, Func<ClusterMap> map,
    ulong unixSecond)
{
    /// <summary>The parts that have been sent a Prepare, and so may hold locks. Records have the index 0.</summary>
    private readonly HashSet<(GroupId Group, ulong Index)> _locked = [];
    private readonly SortedList<(GroupId Group, ulong Index), PreviewedPart> _previews = [];

    public TransactionAttempt Records { get; } = new(plan, id, map().ClusterVersion);

    /// <summary>The parts in indexes, or null until the records have determined them.</summary>
    public IndexAttempt? Entries { get; private set; }

    /// <summary>Whether the rounds have ended with results that fit together, so that a Decide may follow.</summary>
    public bool IsComplete { get; private set; }

    /// <summary>Whether every part that is known so far lies in the coordinator's group.</summary>
    public bool IsLocal => plan.Parts.Count == 1 && Entries?.Parts.Any(part => part.Group != id.Coordinator) != true;

    /// <summary>The newest preview of each part that has had one.</summary>
    public IEnumerable<(GroupId Group, PreviewedPart Preview)> Previews =>
        _previews.Select(each => (each.Key.Group, each.Value));

    private IEnumerable<int> Parts => Enumerable.Range(0, plan.Parts.Count);

    private bool AreEntriesValid => Entries is { LacksIndex: false, FalseCondition: null };

    public IEnumerable<List<AttemptStep>> All() =>
        (protocol == CommitProtocol.Ordered ? InOrder() : AtOnce()).Where(round => round.Count > 0);

    /// <summary>Records that a part holds no locks, because it was refused or its Decide has released them.</summary>
    public void Unlocked(GroupId group, ulong index) => _locked.Remove((group, index));

    /// <summary>Adds the index parts and the coordinator's previews to the decision about the records.</summary>
    public void AddTo(DecideTransaction command)
    {
        Entries!.AddTo(command);
        command.OwnParts.Add(Previews.Where(each => each.Group == id.Coordinator).Select(each => each.Preview));
        command.IsLong |= command.OwnParts.Any(own => own.Part.IsLong);
    }

    /// <summary>Returns the commands that end the parts that may hold locks. The default result aborts them.</summary>
    public List<(GroupId Group, GroupCommand Command)> Finishes(CommandResult decided) =>
    [
        .. Parts.Select(part => (plan.Parts[part].Group, Command: Records.Finish(part, decided)))
            .Concat(Entries?.Finish(decided.CommitSecond) ?? [])
            .Where(each => _locked.Contains((each.Group, each.Command.FinishPart.Attempt.IndexId))),
    ];

    private IEnumerable<List<AttemptStep>> InOrder()
    {
        foreach (var part in Parts)
        {
            var group = plan.Parts[part].Group;
            _locked.Add((group, 0));
            yield return [new(group, Records.Prepare(part, unixSecond), result => Records.Prepared(part, result))];
        }
        yield return [.. Records.PartsToRerun().Select(Rerun)];

        Entries = new IndexAttempt(plan, Records, map());
        foreach (var part in Entries.Parts.TakeWhile(_ => AreEntriesValid)) yield return [StepOf(part)];

        IsComplete = AreEntriesValid;
    }

    private IEnumerable<List<AttemptStep>> AtOnce()
    {
        yield return [.. Parts.Where(NeedsPreview).Select(Preview)];
        yield return [.. Records.PartsToRerun().Select(Preview)];
        Entries = new IndexAttempt(plan, Records, map());
        if (!AreEntriesValid) yield break;
        var (plannedConditions, predicted) = (Records.Succeeds, Records.IndexChanges.ToList());
        yield return [.. Parts.Where(TakesLocks).Select(Prepare), .. Entries.Parts.Select(StepOf)];
        yield return [.. Records.PartsToRerun().Select(part => TakesLocks(part) ? Rerun(part) : Preview(part))];
        IsComplete = AreEntriesValid && Records.PartsToRerun().Count == 0 && (plannedConditions || !Records.Succeeds)
            && Records.IndexChanges.SequenceEqual(predicted, MessageEquality.Exact);
    }

    private bool TakesLocks(int part) => TakesLocks(plan.Parts[part].Group);

    private bool TakesLocks(GroupId group) =>
        protocol == CommitProtocol.Ordered || (protocol == CommitProtocol.Parallel && group != id.Coordinator);

    /// <summary>
    /// A part that will be prepared is previewed only if its data may determine what other parts write. Otherwise its
    /// conditions are predicted to hold.
    /// </summary>
    private bool NeedsPreview(int part) => !TakesLocks(part)
        || plan.Transaction.Failure.Any(operation => operation.Get is null)
        || plan.Transaction.Success.Any(
            operation => operation is { Transaction: not null } or { Put.Update.NumberedPut: not null })
        || map().Indexes.Any(index => index.Definition.KeyspaceId == plan.FirstRange.Keyspace.Value
            && plan.Parts[part].Writes.Any(write => index.Schema.Records.Overlaps(write.Bounds)));

    private AttemptStep Rerun(int part) =>
        new(plan.Parts[part].Group, Records.Rerun(part), result => Records.Reran(part, result));

    private AttemptStep Preview(int part) => Preview(
        plan.Parts[part].Group, Records.IndependentPart(part, unixSecond), result => Records.Evaluated(part, result));

    private AttemptStep Prepare(int part) => Prepare(
        plan.Parts[part].Group, Records.IndependentPart(part, unixSecond), result => Records.Evaluated(part, result));

    private AttemptStep StepOf(IndexPart part) => TakesLocks(part.Group)
        ? Prepare(part.Group, part.ToCommand(unixSecond), result => Entries!.Prepared(part, result))
        : Preview(part.Group, part.ToCommand(unixSecond), result => Entries!.Prepared(part, result));

    private AttemptStep Prepare(GroupId group, PreparePart part, Action<PartResult> take)
    {
        part.NeverWaits = protocol == CommitProtocol.Parallel;
        _locked.Add((group, part.Attempt.IndexId));
        return new(group, new() { PreparePart = part }, result => take(PartResult.Parser.ParseFrom(result.Response)));
    }

    private AttemptStep Preview(GroupId group, PreparePart part, Action<PartResult> take) =>
        new(group, new() { PreparePart = part }, result =>
        {
            var preview = new PreviewedPart { Part = part, Result = PartResult.Parser.ParseFrom(result.Response) };
            _previews[(group, part.Attempt.IndexId)] = preview;
            take(preview.Result);
        }) { IsPreview = true };
}
