namespace KvStore.Jepsen.Workloads.Serializability;

/// <summary>The rules of conditions, as docs/guide/transactions.md states them.</summary>
internal static class ModelConditions
{
    public static bool Holds(Condition condition, ModelState state)
    {
        var found = state.Keys.Where(key => condition.Keys.Contains(key.Key)).Select(key => key.Value).ToList();
        var isMissingKey = found.Count == 0 && condition.Keys.End is null;

        return condition.Target switch
        {
            ConditionTarget.Exists => found.Count > 0,
            ConditionTarget.Missing => found.Count == 0,
            ConditionTarget.UnchangedSince => found is [var only] && only.ModRevision == condition.Number,
            ConditionTarget.Value when isMissingKey => false,
            _ when isMissingKey => Holds(condition, ModelValue.Missing with { Text = "0" }),
            _ => found.TrueForAll(value => Holds(condition, value)),
        };
    }

    private static bool Holds(Condition condition, ModelValue value)
    {
        int? order = condition.Target switch
        {
            ConditionTarget.Value => string.CompareOrdinal(value.Text, condition.Value),
            ConditionTarget.Integer =>
                long.TryParse(value.Text, out var number) ? number.CompareTo((long)condition.Number) : null,
            ConditionTarget.Version => value.Version.CompareTo(condition.Number),
            ConditionTarget.CreateRevision => value.CreateRevision.CompareTo(condition.Number),
            ConditionTarget.ModRevision => value.ModRevision.CompareTo(condition.Number),
            ConditionTarget.Lease => value.Lifetime.Lease.CompareTo(condition.Number),
            _ => throw new ArgumentOutOfRangeException(nameof(condition)),
        };

        return order is not null && condition.Relation switch
        {
            Relation.Equal => order == 0,
            Relation.NotEqual => order != 0,
            Relation.Less => order < 0,
            Relation.Greater => order > 0,
            Relation.AtMost => order <= 0,
            Relation.AtLeast => order >= 0,
            _ => throw new ArgumentOutOfRangeException(nameof(condition)),
        };
    }
}
