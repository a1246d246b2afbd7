namespace KvStore.Client;

/// <summary>One page of the result of a scan or a query.</summary>
/// <param name="Items">The items, in the order of the query.</param>
/// <param name="NextCursor">The cursor of the next page, or null if this is the last page. It consists of letters,
/// digits, <c>-</c> and <c>_</c>, and never expires. It is not encrypted, so its holder can decode the last key of
/// this page.</param>
public sealed record KvPage<T>(IReadOnlyList<T> Items, string? NextCursor);
