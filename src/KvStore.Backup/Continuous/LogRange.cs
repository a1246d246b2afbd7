namespace KvStore.Backup.Continuous;

/// <summary>The writes to one range that a segment contains.</summary>
/// <param name="Range">The id of the range.</param>
/// <param name="Keyspace">The name of the range's keyspace.</param>
/// <param name="After">The segment has every write after this revision.</param>
/// <param name="Through">The last revision in the segment.</param>
/// <param name="Second">All writes before this second are stored, and no write of a later one. 0 if unknown.</param>
internal sealed record LogRange(ulong Range, string Keyspace, ulong After, ulong Through, long Second);
