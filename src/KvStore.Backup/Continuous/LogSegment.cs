using System.Text.Json.Serialization;
using KvStore.Backup.Files;

namespace KvStore.Backup.Continuous;

/// <summary>
/// The manifest of a few seconds of writes (docs/internals/formats/backup.md). Each says all that is known of its log,
/// so that the ones before it can go. Persisted: fields only grow.
/// </summary>
/// <param name="Format">As in <see cref="BackupManifest"/>.</param>
/// <param name="ClusterId">Of the cluster that it is of.</param>
/// <param name="Name">Under which the cluster holds history for it.</param>
/// <param name="Log">What the cluster knows the log by.</param>
/// <param name="Started">From when on the history of all its ranges was held.</param>
/// <param name="Key">The same in all segments of a log.</param>
/// <param name="PromisedSeconds">Moments of this age and younger are not pruned.</param>
/// <param name="Number">From 1.</param>
/// <param name="Written">By kvctl's clock, before the cluster was asked how far it is. Never goes back.</param>
/// <param name="Ranges">The same ones in all segments; each goes on where the segment before ended.</param>
/// <param name="File">The writes.</param>
internal sealed record LogSegment(int Format, string ClusterId, string Name, ulong Log, DateTimeOffset Started,
    string? Key, long PromisedSeconds, long Number, DateTimeOffset Written, List<LogRange> Ranges, BackupFile File)
    : IManifest
{
    /// <summary>Whether the file has the users: it does when they may have changed.</summary>
    public bool HasUsers { get; init; }

    /// <summary>All writes before this second are here or in earlier segments.</summary>
    [JsonIgnore]
    public long Until => Math.Min(Ranges.Min(range => range.Second), Written.ToUnixTimeSeconds());

    public bool Follows(LogSegment before) =>
        Log == before.Log && Ranges.Select(range => range.After).SequenceEqual(before.Ranges.Select(r => r.Through));
}

/// <summary>What a segment has of a range: every write after one revision and up to another.</summary>
/// <param name="Range">Its id.</param>
/// <param name="Keyspace">The keyspace's name.</param>
/// <param name="After">The first of the two revisions.</param>
/// <param name="Through">The other one.</param>
/// <param name="Second">All writes before it are saved, and no later one than of it. 0: not known yet.</param>
internal sealed record LogRange(ulong Range, string Keyspace, ulong After, ulong Through, long Second);
