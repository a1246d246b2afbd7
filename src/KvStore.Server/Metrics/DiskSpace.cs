namespace KvStore.Server.Metrics;

/// <summary>The space on the data directory's disk, in bytes.</summary>
/// <param name="Free">Returns the current free space.</param>
/// <param name="Reserve">The free space below which writes are refused.</param>
internal sealed record DiskSpace(Func<long> Free, long Reserve);
