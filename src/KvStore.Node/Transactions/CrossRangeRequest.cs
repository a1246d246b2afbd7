using KvStore.Node.Replicas;
using KvStore.Node.Routing;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Transactions;

namespace KvStore.Node.Transactions;

/// <summary>A caller's transaction across ranges, divided into one part per group.</summary>
/// <param name="Batch">The batch whose only command is the transaction.</param>
/// <param name="Replica">This node's replica of the group that owns the first key.</param>
/// <param name="Cut">The parts of the transaction.</param>
internal sealed record CrossRangeRequest(WriteBatch Batch, GroupReplica Replica, Transaction Transaction,
    TransactionPlan Cut, ulong LowestAwaited, ulong Sequence)
{
    /// <summary>The kind of the caller's command. Any command is run as a transaction if its entries need it.</summary>
    public CommandKind Kind { get; private init; }

    public WritePlan WritePlan { get; init; }

    /// <summary>The protocol of the next attempt.</summary>
    public CommitProtocol Protocol { get; init; }

    /// <summary>How often the keys of a read-only transaction have changed while it read them.</summary>
    public int FailedChecks { get; init; }

    /// <summary>Whether the caller has met a conflict, and has taken a reservation or a turn.</summary>
    public bool IsContended => !Transaction.Reservation.IsEmpty || Transaction.Turn != 0;

    /// <summary>Whether a refusal is not the answer yet, because a load applies its puts until one fails.</summary>
    public bool IsDivisibleLoad => Kind == CommandKind.Load && Transaction.Success.Count > 1;

    /// <exception cref="NodeException">The request is invalid.</exception>
    public static CrossRangeRequest Read(WriteBatch batch, GroupReplica replica, ClusterMap map)
    {
        var view = RangeCommandsView.Read(batch.Commands.Bytes.Span);
        var commands = view.Commands;
        if (view.Count != 1 || !commands.MoveNext())
            throw Invalid("across_ranges: the transaction must be the only command of its batch");
        // Check the route again, because this map may be newer than the one that it was first checked with.
        var range = map.Find(view.Route.Range)
            ?? throw new NodeException(RangeOwnershipErrors.Unknown(map, view.Route));
        if (range.Epoch != view.Route.Epoch)
            throw new NodeException(RangeOwnershipErrors.Replaced(map, view.Route, range));
        var transaction = commands.Current.Kind == CommandKind.Transaction ? batch.Commands.ReadTransaction()
            : EquivalentTransaction.Of(commands.Current, range.Keys, EquivalentTransaction.LoadPutsMax);
        TransactionPlan cut;
        try
        {
            cut = TransactionPlan.Cut(transaction, range.Keyspace, map.Ranges);
        }
        catch (TransactionRefusedException e)
        {
            throw new NodeException(NodeError.Of(e.OfCommand));
        }
        return cut.FirstRange.Id == range.Id
            ? new CrossRangeRequest(batch, replica, transaction, cut, view.LowestAwaited, commands.Current.Sequence)
            {
                Kind = commands.Current.Kind,
            }
            : throw Invalid($"route: the first key belongs to range {cut.FirstRange.Id}, not {range.Id}");
    }

    /// <summary>Returns the request with the protocol that it tries first.</summary>
    public CrossRangeRequest Following(WritePlan plan) =>
        this with { WritePlan = plan, Protocol = FirstProtocol(plan) };

    public static bool MayPreview(WriteBatch batch) =>
        batch.Commands is { Count: 1, Bytes.Length: <= PartPreviews.BytesMax };

    public GroupCommand Decide(AttemptRounds attempt, ulong unixSecond)
    {
        var fence = Batch.Commands.Fences is [var only] ? new Fence { Lock = only.Lock, Token = only.Token } : null;
        var command = attempt.Records.Decide(
            Batch.Commands.Route, Batch.Commands.Session, LowestAwaited, Sequence, fence, unixSecond);
        if (Kind != CommandKind.Transaction) command.DecideTransaction.AnswerAs = (uint)Kind;
        attempt.AddTo(command.DecideTransaction);
        return command;
    }

    /// <summary>Returns the request with a condition on an index replaced by one that is false.</summary>
    public CrossRangeRequest WithFalseCondition(int position)
    {
        var changed = Transaction.Clone();
        changed.Compares[position] = IndexConditions.False(changed.Compares[position]);
        return With(changed);
    }

    /// <summary>Returns the first half of a load for which <see cref="IsDivisibleLoad"/> holds.</summary>
    public CrossRangeRequest FirstHalf() =>
        With(new Transaction { Success = { Transaction.Success.Take(Transaction.Success.Count / 2) } });

    private CommitProtocol FirstProtocol(WritePlan plan)
    {
        if (plan == WritePlan.Read) return CommitProtocol.Read;

        var needsOrder = IsContended || Transaction.IndexRepair is not null || !MayPreview(Batch);
        return needsOrder ? CommitProtocol.Ordered : CommitProtocol.Parallel;
    }

    private CrossRangeRequest With(Transaction changed) => this with
    {
        Transaction = changed,
        Cut = TransactionPlan.Cut(changed, Cut.FirstRange.Keyspace, Cut.Parts.SelectMany(part => part.Ranges)),
    };

    private static NodeException Invalid(string message) => new(new NodeError(NodeErrorCode.InvalidArgument, message));
}
