using KvStore.Shared.Versions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;
using KvStore.StateMachine.Transactions;

namespace KvStore.StateMachine.CrossRange;

/// <summary>
/// Combines the dry-run results from all groups of a transaction into the response that the transaction would have had
/// in a single range.
/// </summary>
internal static class ResultMerger
{
    /// <summary>
    /// The maximum number of bytes by which a returned key grows when its two revisions are filled in.
    /// </summary>
    private const int RevisionBytesMax = 24;

    /// <param name="plan">The transaction.</param>
    /// <param name="path">The branches that run.</param>
    /// <param name="runs">The dry-run result of each group, or null for a group that has no operation in the branches
    /// that run.</param>
    /// <param name="keysVisited">How many keys the conditions of all parts have visited.</param>
    /// <exception cref="TransactionRefusedException">A group refused the transaction, or the results of all groups
    /// together exceed a limit.</exception>
    public static TransactionResponse Merge(TransactionPlan plan, TransactionPath path, IReadOnlyList<DryRun?> runs,
        ulong keysVisited, uint clusterVersion)
    {
        CheckVisited(keysVisited);
        // Apply stores and hashes the refusal again, so its keys must be truncated as earlier releases truncate them.
        var keyBytesMax = ClusterFeature.WholeRefusedKeys.IsEnabledAt(clusterVersion)
            ? int.MaxValue : RefusalArgument.ShownKeyBytes;
        // Report the earliest failure, because in a single range the first failing operation ends the transaction.
        if (runs.Select(run => run?.Refusal).Where(refusal => refusal is not null)
            .MinBy(refusal => refusal!.Position) is { } first)
            throw new TransactionRefusedException((CommandStatus)first.Status,
                RefusalEncoding.Decode(first.Reason.ToByteArray(), keyBytesMax));
        CheckVisited(runs.Aggregate(keysVisited, (sum, run) => sum + (run?.KeysVisited ?? 0)));
        var shares = plan.Parts.Zip(runs).SelectMany(pair => pair.First.Ranges.Zip(pair.Second?.Responses ?? []))
            .ToList();
        shares.Sort(static (a, b) => a.First.Start.Span.SequenceCompareTo(b.First.Start.Span));
        var response = Merge(plan.Transaction, path, shares.ConvertAll(share => share.Second));
        var size = response.CalculateSize() + (long)RevisionBytesMax * WrittenKeys(response).Count();
        return size <= TransactionLimits.ResponseBytesMax ? response : throw TransactionExecutor.TooLarge();
    }

    /// <summary>The keys that the transaction wrote and read back. A dry run gives them revision 0.</summary>
    public static IEnumerable<KeyValue> WrittenKeys(TransactionResponse response) =>
        response.Results.SelectMany(result => result switch
        {
            { Get: { } get } => get.Kvs.Where(found => found.ModRevision == 0),
            { Transaction: { } nested } => WrittenKeys(nested),
            _ => [],
        });

    private static void CheckVisited(ulong keys)
    {
        if (keys > TransactionLimits.KeysVisitedMax)
            throw TransactionRefusedException.Invalid(
                new(RefusalCode.TooManyKeysVisited, TransactionLimits.KeysVisitedMax));
    }

    /// <summary>Merges the responses of the transaction's ranges, which must be in key order.</summary>
    private static TransactionResponse Merge(Transaction transaction, TransactionPath path,
        List<TransactionResponse> shares)
    {
        var response = new TransactionResponse { Succeeded = path.Succeeded, NonInteger = path.NonInteger };
        var branch = TransactionPath.Branch(transaction, path.Succeeded);
        var nested = 0;
        for (var i = 0; i < branch.Count; i++)
        {
            var pieces = shares.Select(share => share.Results[i])
                .Where(piece => piece.ResultCase != TransactionResult.ResultOneofCase.None).ToList();
            response.Results.Add(branch[i] switch
            {
                { Transaction: { } inner } => new TransactionResult
                {
                    Transaction = Merge(inner, path.Nested[nested++], pieces.ConvertAll(piece => piece.Transaction)),
                },
                _ when pieces.Count == 1 => pieces[0],
                { Get: { } get } => new TransactionResult { Get = MergeGet(get, pieces) },
                _ => new TransactionResult { Delete = MergeDelete(pieces) },
            });
        }
        return response;
    }

    private static TransactionGetResult MergeGet(TransactionGet get, List<TransactionResult> pieces)
    {
        if (get.CountOnly)
            return new TransactionGetResult { Count = pieces.Aggregate(0UL, (sum, piece) => sum + piece.Get.Count) };
        if (get.Descending) pieces.Reverse();
        var found = pieces.SelectMany(piece => piece.Get.Kvs).ToList();
        var count = get.Limit == 0 ? found.Count : (int)Math.Min(get.Limit, found.Count);
        return new TransactionGetResult
        {
            Kvs = { found.Take(count) }, Count = (ulong)count,
            More = count < found.Count || pieces.Exists(piece => piece.Get.More),
        };
    }

    private static TransactionDeleteResult MergeDelete(List<TransactionResult> pieces) => new()
    {
        Deleted = pieces.Aggregate(0UL, (sum, piece) => sum + piece.Delete.Deleted),
        Previous = { pieces.SelectMany(piece => piece.Delete.Previous) },
    };
}
