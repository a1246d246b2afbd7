namespace KvStore.Client.Diagnostics;

/// <summary>The events of all nodes, merged into one timeline.</summary>
/// <param name="Events">The events, oldest first.</param>
/// <param name="Omitted">The number of older events that <see cref="KvEventFilter.Limit"/> excludes.</param>
/// <param name="Missing">The nodes that gave no answer. Events that only they observed are not listed.</param>
public sealed record KvEventList(IReadOnlyList<KvEvent> Events, int Omitted, IReadOnlyList<KvMissingNode> Missing);
