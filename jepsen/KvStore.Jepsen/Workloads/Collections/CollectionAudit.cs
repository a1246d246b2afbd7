namespace KvStore.Jepsen.Workloads.Collections;

/// <summary>The index entries of a collection in one snapshot. Each is written as its key and its value.</summary>
/// <param name="Expected">The entries that the records require.</param>
/// <param name="Stored">The entries that exist.</param>
internal sealed record CollectionAudit(IReadOnlyList<string> Expected, IReadOnlyList<string> Stored);
