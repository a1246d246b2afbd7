using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.Jepsen.Workloads.Serializability;

/// <summary>Converts steps into a one-shot transaction, and its results into the form of the model.</summary>
internal static class OneShotSteps
{
    public static KvTransaction TransactionOf(KvClient client, Step.Branch branch) => client.Transaction()
        .AcrossRanges()
        .When(branch.When.Select(CompareOf))
        .Then(branch.Then.Select(OperationOf))
        .Else(branch.Else.Select(OperationOf));

    public static string Describe(Step.Branch branch, bool succeeded, IEnumerable<KvOperationResult> results) =>
        $"{succeeded}({string.Join("; ", (succeeded ? branch.Then : branch.Else).Zip(results, Describe))})";

    public static string Describe(string key, string value, ulong lease, bool hasTtl) =>
        $"{key}={value}{(lease == 0 ? "" : $"@{lease}")}{(hasTtl ? "@ttl" : "")}";

    public static TimeSpan? TtlOf(int milliseconds) =>
        milliseconds == 0 ? null : TimeSpan.FromMilliseconds(milliseconds);

    public static KvUpdate UpdateOf(Step.Update step)
    {
        var update = step.Kind switch
        {
            UpdateKind.Increment => KvUpdate.Increment(step.Number),
            UpdateKind.BoundedIncrement => KvUpdate.Increment(step.Number, minimum: 0, GeneratedKeys.CounterMax),
            UpdateKind.KeepMinimum => KvUpdate.KeepMinimum(step.Number),
            UpdateKind.KeepMaximum => KvUpdate.KeepMaximum(step.Number),
            UpdateKind.NumberedPut => KvUpdate.NumberedPut(GeneratedKeys.LedgerPrefix, $"{step.Stamp}"),
            UpdateKind.JsonMergePatch => KvUpdate.JsonMergePatch($$"""{"seat":{{step.Number}},"stamp":{{step.Stamp}}}"""),
            UpdateKind.JsonPatch => KvUpdate.JsonPatch($$"""
                [{"op":"replace","path":"/seat","value":{{step.Number}}},
                 {"op":"replace","path":"/stamp","value":{{step.Stamp}}}]
                """),
            _ => throw new ArgumentOutOfRangeException(nameof(step)),
        };

        if (TtlOf(step.InitialTtlMs) is { } ttl) update = update.WithInitialTimeToLive(ttl);
        return step.OmitsValue ? update.WithoutValue() : update;
    }

    public static KvCompare CompareOf(Condition condition)
    {
        KvBytes key = condition.Keys.Start;
        var range = condition.Keys.ToRange();
        var isKey = condition.Keys.End is null;
        var number = condition.Number;

        return condition.Target switch
        {
            ConditionTarget.Exists => isKey ? KvCompare.Exists(key) : KvCompare.Exists(range),
            ConditionTarget.Missing => isKey ? KvCompare.Missing(key) : KvCompare.Missing(range),
            ConditionTarget.Value =>
                Relate<KvBytes>(isKey ? KvCompare.Value(key) : KvCompare.Value(range), condition.Value!),
            ConditionTarget.Integer =>
                Relate(isKey ? KvCompare.IntegerValue(key) : KvCompare.IntegerValue(range), (long)number),
            ConditionTarget.Version => Relate(isKey ? KvCompare.Version(key) : KvCompare.Version(range), number),
            ConditionTarget.CreateRevision =>
                Relate(isKey ? KvCompare.CreateRevision(key) : KvCompare.CreateRevision(range), number),
            ConditionTarget.ModRevision =>
                Relate(isKey ? KvCompare.ModRevision(key) : KvCompare.ModRevision(range), number),
            ConditionTarget.Lease =>
                Relate(isKey ? KvCompare.Lease(key) : KvCompare.Lease(range), new KvLeaseId(number)),
            ConditionTarget.UnchangedSince =>
                isKey ? KvCompare.UnchangedSince(key, number) : KvCompare.UnchangedSince(range, number),
            _ => throw new ArgumentOutOfRangeException(nameof(condition)),
        };

        KvCompare Relate<T>(KvComparand<T> comparand, T operand) => condition.Relation switch
        {
            Relation.Equal => comparand.EqualTo(operand),
            Relation.NotEqual => comparand.NotEqualTo(operand),
            Relation.Less => comparand.LessThan(operand),
            Relation.Greater => comparand.GreaterThan(operand),
            Relation.AtMost => comparand.AtMost(operand),
            Relation.AtLeast => comparand.AtLeast(operand),
            _ => throw new ArgumentOutOfRangeException(nameof(condition)),
        };
    }

    public static KvOperation OperationOf(Step step) => step switch
    {
        Step.Get get => KvOperation.Get((KvBytes)get.Key),
        Step.Scan scan => KvOperation.Get(scan.Keys.ToRange(), scan.Limit,
            scan.IsReverse ? KvScanOrder.Descending : KvScanOrder.Ascending,
            scan.IsKeysOnly ? KvScanContent.KeysOnly : KvScanContent.KeysAndValues),
        Step.Count count => KvOperation.Count(count.Keys.ToRange()),
        Step.Put { KeepsTtl: true } put => OperationOf(put with { KeepsTtl = false }).KeepingTimeToLive(),
        Step.Put put => WithTtl(
            KvOperation.Put(put.Key, put.Value, new(put.Lifetime.Lease), KvPrevious.Returned), put.Lifetime),
        Step.Delete { Keys.End: null } delete => KvOperation.Delete((KvBytes)delete.Keys.Start, PreviousOf(delete)),
        Step.Delete delete => KvOperation.Delete(delete.Keys.ToRange(), PreviousOf(delete)),
        Step.Update { Kind: UpdateKind.Increment, Lifetime: (0, 0), InitialTtlMs: 0, OmitsValue: false } update =>
            KvOperation.Increment(update.Key, update.Number),
        Step.Update update => WithTtl(
            KvOperation.Update(update.Key, UpdateOf(update), new(update.Lifetime.Lease)), update.Lifetime),
        Step.SetTtl ttl => KvOperation.SetTimeToLive(ttl.Key, TtlOf(ttl.TtlMs)),
        Step.Branch branch => KvOperation.Nested(
            branch.When.Select(CompareOf), branch.Then.Select(OperationOf), branch.Else.Select(OperationOf)),
        _ => throw new ArgumentOutOfRangeException(nameof(step), step, "A one-shot transaction lacks this step."),
    };

    private static KvOperation WithTtl(KvOperation operation, Lifetime lifetime) =>
        TtlOf(lifetime.TtlMs) is { } ttl ? operation.WithTimeToLive(ttl) : operation;

    private static KvPrevious PreviousOf(Step.Delete delete) =>
        delete.ReturnsPrevious ? KvPrevious.Returned : KvPrevious.Left;

    private static string Describe(Step step, KvOperationResult result) => result switch
    {
        KvGetResult get when step is Step.Count => $"{get.Count}",
        KvGetResult get => Describe(get.Entries) + (get.More ? " and more" : ""),
        KvPutResult put => Describe(put.Previous is { } previous ? [previous] : []),
        KvDeleteResult delete when step is Step.Delete { ReturnsPrevious: true } => Describe(delete.Previous),
        KvDeleteResult delete => $"{delete.Deleted}",
        KvUpdateResult update => $"{update.Key}={update.Value} {update.Changed}",
        KvNestedResult nested => Describe((Step.Branch)step, nested.Succeeded, nested.Results),
        _ => throw new ArgumentOutOfRangeException(nameof(result)),
    };

    private static string Describe(IEnumerable<KvEntry> entries) => $"[{string.Join(' ', entries.Select(Describe))}]";

    private static string Describe(KvEntry entry) => entry.Value.Length == 0
        ? entry.KeyText
        : Describe(entry.KeyText, entry.ValueText, entry.Lease.Value, hasTtl: entry.TimeToLive is not null);
}
