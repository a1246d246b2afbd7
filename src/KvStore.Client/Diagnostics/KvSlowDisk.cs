namespace KvStore.Client.Diagnostics;

/// <summary>A node on which syncs of the write-ahead log have taken 50 ms or more.</summary>
/// <param name="Node">The node's id.</param>
/// <param name="Syncs">The number of such syncs.</param>
/// <param name="Longest">The duration of the slowest one.</param>
/// <param name="Last">When the last one returned, by the clock of this machine.</param>
/// <param name="IsStalled">Whether such a sync was still running when the node answered.</param>
public sealed record KvSlowDisk(ulong Node, long Syncs, TimeSpan Longest, DateTimeOffset Last, bool IsStalled);
