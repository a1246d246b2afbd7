namespace KvStore.Linearizability.Indexes;

/// <summary>The lower or upper bound of a <see cref="ModelQuery"/>.</summary>
public sealed record ModelBound(string Json, bool IsExclusive);
