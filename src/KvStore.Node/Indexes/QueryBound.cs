namespace KvStore.Node.Indexes;

/// <summary>The lowest or the highest value of a field that a query selects.</summary>
internal readonly record struct QueryBound(QueryValue Value, bool IsExclusive = false);
