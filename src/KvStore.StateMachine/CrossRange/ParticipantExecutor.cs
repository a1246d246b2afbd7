using Google.Protobuf;
using KvStore.Raft;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Refusals;
using KvStore.StateMachine.Transactions;

namespace KvStore.StateMachine.CrossRange;

/// <summary>
/// Executes one group's part of a transaction. A part consists of shares, each of which has the transaction's
/// operations on one range. The executor evaluates the conditions, makes dry runs and writes the records.
/// </summary>
internal sealed class ParticipantExecutor(RangeTable ranges, PreparedTransactionTable parts, RecordWriter records,
    LeaseAttachments leases,
    EntryContext entry)
{
    /// <summary>The piece of a transaction that lies in one range, together with that range.</summary>
    public readonly record struct RangeOperations(HostedRange Range, Transaction Transaction);

    public static IEnumerable<Transaction> Parse(PreparePart part) =>
        part.Shares.Select(share => Transaction.Parser.ParseFrom(share.Transaction));

    /// <summary>
    /// Pairs each per-range piece of the transaction with its range. Returns null if the group does not own all of
    /// those ranges.
    /// </summary>
    public List<RangeOperations>? Locate(PreparePart part)
    {
        var shares = new List<RangeOperations>(part.Shares.Count);
        foreach (var share in part.Shares)
        {
            if (ranges.Find(new RangeRoute(new RangeId(share.Route.RangeId), share.Route.Epoch)) is not { } range)
                return null;
            shares.Add(new RangeOperations(range, Transaction.Parser.ParseFrom(share.Transaction)));
        }
        if (shares.Count > 1) NumberedPuts.RestoreValues(shares.Select(share => share.Transaction));
        return shares;
    }

    public List<RangeOperations> Locate(PreparedTransaction part) =>
        Locate(part.Command) ?? throw new InvariantViolationException("a range stays while it has a prepared part");

    /// <summary>Evaluates the conditions of a part with records, and makes its dry run.</summary>
    public PartResult Evaluate(PreparePart part, List<RangeOperations> shares, PreparedTransaction? holder,
        int keysMax = TransactionLimits.KeysVisitedMax)
    {
        var truths = part.Truths.ToByteArray();
        var visited = EvaluateConditions(shares, ref truths, keysMax);
        var path = part.PredictedPath.IsEmpty ? ConditionResults.PathOf(shares[0].Transaction, truths)
            : TransactionPathEncoding.Decode(shares[0].Transaction, part.PredictedPath);
        return new PartResult
        {
            KeysVisited = visited, Truths = UnsafeByteOperations.UnsafeWrap(truths),
            Run = Try(shares, path, holder, keysMax),
        };
    }

    /// <summary>
    /// Evaluates the transaction's conditions in each of the given ranges, and records the results in the byte array.
    /// The counter values of numbered puts are appended to that array. Evaluation stops when too many keys have been
    /// visited.
    /// </summary>
    /// <returns>How many keys were visited.</returns>
    public ulong EvaluateConditions(List<RangeOperations> shares, ref byte[] truths,
        int keysMax = TransactionLimits.KeysVisitedMax)
    {
        if (NumberedPuts.ReadCounters(shares) is { Length: > 0 } counters) truths = [.. truths, .. counters];
        var visited = 0;
        foreach (var (range, share) in shares)
        {
            using var reads = new TransactionReads(range, new StagedWrites(), keysMax - visited);
            try
            {
                ConditionResults.Evaluate(share, new CompareEvaluation(reads, entry), truths);
            }
            catch (TransactionRefusedException)
            {
                // The returned count exceeds the limit, so the transaction is refused when the results are merged.
                return (ulong)(visited + reads.Visited);
            }
            visited += reads.Visited;
        }
        return (ulong)visited;
    }

    /// <summary>
    /// Executes this group's part of a transaction without writing (a dry run). If the dry run succeeds,
    /// <see cref="Write"/> cannot fail for the same branches while the transaction stays prepared. Until then, its keys
    /// stay locked, the leases that it uses stay in the lease table, and its space in that table stays reserved.
    /// </summary>
    /// <param name="shares">The transaction's operations on each of this group's ranges.</param>
    /// <param name="path">The branches to run.</param>
    /// <param name="holder">The prepared transaction that holds the key locks, or null if the same command performs
    /// both the dry run and the writes.</param>
    /// <param name="keysMax">The number of visited keys after which the run stops.</param>
    public DryRun Try(List<RangeOperations> shares, TransactionPath path, PreparedTransaction? holder,
        int keysMax = TransactionLimits.KeysVisitedMax)
    {
        var result = new DryRun { Path = TransactionPathEncoding.Encode(path) };
        var named = new List<ulong>();
        var leaseBytes = 0L;
        var evaluator = entry.CreateEvaluator();
        var planner = shares is [var (first, whole), ..] ? IndexPlanner.For(entry, first, whole) : null;
        foreach (var (range, share) in shares)
        {
            var staged = new StagedWrites();
            using var reads = new TransactionReads(range, staged, keysMax);
            var run = new TransactionRun(range, reads, staged, leases, entry, RunMode.DryRun, leaseBytes)
            {
                Evaluator = evaluator,
            };
            try
            {
                result.Responses.Add(run.Execute(share, path));
                entry.Keyspaces.RequireRoom(range, staged);
                planner?.Plan(range, share, staged, result.Responses[^1]);
            }
            catch (TransactionRefusedException e)
            {
                Refuse(result, e, run.Position);
            }
            leaseBytes = run.AttachedBytes;
            result.KeysVisited += (ulong)reads.Visited;
            result.Writes |= !staged.IsEmpty;
            for (var i = 0; i < staged.InOrder.Count; i++)
                if (staged.InOrder[i].Put is { Value.Lease: not LeaseAttachments.None and var lease }) named.Add(lease);
            if (result.KeysVisited > (ulong)keysMax) break;
        }
        // The size is limited because the result is sent to the coordinator in one message.
        if (result.Responses.Sum(response => (long)response.CalculateSize()) > TransactionLimits.ResponseBytesMax)
            Refuse(result, TransactionExecutor.TooLarge(), uint.MaxValue);
        if (result.Refusal is null && planner is not null) result.IndexChanges.AddRange(planner.ToMessages());
        if (result.Refusal is not null) result.Responses.Clear();
        else if (holder is not null) parts.Reserve(holder, named, leaseBytes);
        return result;
    }

    /// <summary>
    /// Writes the transaction's changes to each range at one new revision of that range, and makes them visible to
    /// readers.
    /// </summary>
    /// <param name="shares">The transaction's operations on each of this group's ranges.</param>
    /// <param name="path">The branches to run.</param>
    /// <param name="second">The timestamp of the writes, which may be older than those of other recent writes.</param>
    public void Write(List<RangeOperations> shares, ByteString path, ulong second)
    {
        ranges.RaiseTimestamp(second);
        foreach (var (range, share) in shares)
        {
            var staged = new StagedWrites();
            using (var reads = new TransactionReads(range, staged))
            {
                new TransactionRun(range, reads, staged, leases, entry, RunMode.Finish)
                    .Execute(share, TransactionPathEncoding.Decode(share, path));
            }
            if (!staged.IsEmpty) ranges.Hold(range, range.Held.WithTransactionTimestamp(second, range.Revision));
            staged.WriteTo(range, records);
            range.Publish();
        }
    }

    /// <summary>
    /// Writes the transaction to each of its ranges while holding a temporary lock on its keys. The ranges become
    /// visible to readers one after the other, so without the lock a reader could find the new state in one range and
    /// then the old state in the next. The lock lasts until the whole log entry is applied. It also covers the keys
    /// that were only read, because an earlier command of the entry may have written them.
    /// </summary>
    public void WriteUnprepared(List<RangeOperations> shares, ByteString path, KeyLocks locks, ulong second)
    {
        var guard = parts.Describe(new PreparePart { Attempt = new AttemptRecord() }, locks.AsExclusive(), second);
        parts.Add(guard);
        parts.Publish();
        Write(shares, path, second);
        parts.Release(guard);
    }

    /// <summary>
    /// Fills in the revisions of the keys in the response that the transaction wrote to these ranges and then read
    /// back.
    /// </summary>
    /// <returns>Whether there was such a key.</returns>
    public static bool FillRevisions(TransactionResponse response, List<RangeOperations> shares)
    {
        var hasChanged = false;
        foreach (var written in ResultMerger.WrittenKeys(response))
        {
            if (shares.Find(share => share.Range.Descriptor.Contains(written.Key.Span)).Range is not { } range)
                continue;
            written.ModRevision = range.Revision.Value;
            if (written.CreateRevision == 0) written.CreateRevision = range.Revision.Value;
            hasChanged = true;
        }
        return hasChanged;
    }

    /// <summary>Records an error, unless an earlier operation has already failed.</summary>
    private void Refuse(DryRun run, TransactionRefusedException reason, uint position)
    {
        if (run.Refusal is null || position < run.Refusal.Position)
            run.Refusal = new()
            {
                Status = (uint)reason.Status, Position = position,
                Reason = ByteString.CopyFrom(RefusalEncoding.Encode(reason.Refusal, entry.ClusterVersion)),
            };
    }
}
