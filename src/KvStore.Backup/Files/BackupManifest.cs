using System.Text.Json.Serialization;
using KvStore.Backup.Continuous;

namespace KvStore.Backup.Files;

/// <summary>What a backup holds (docs/internals/formats/backup.md). Persisted: fields only grow.</summary>
/// <param name="Format">Raised when an older kvctl could not restore it.</param>
/// <param name="ClusterId">Of the cluster that it is of.</param>
/// <param name="Started">When it was begun.</param>
/// <param name="Finished">Null while it is not.</param>
/// <param name="Key">The key of its files, wrapped by the one that was given; null: they are not encrypted.</param>
/// <param name="LeaseNumber">The greatest that any group had given to a lease.</param>
/// <param name="Ranges">In the order in which they are read.</param>
/// <param name="Files">All but the manifest.</param>
internal sealed record BackupManifest(int Format, string ClusterId, DateTimeOffset Started, DateTimeOffset? Finished,
    string? Key, ulong LeaseNumber, List<BackupRange> Ranges, List<BackupFile> Files) : IManifest
{
    public const int CurrentFormat = 1;
    public const string LeasesName = "leases.jsonl.gz";
    public const string UsersName = "users.gz";

    [JsonIgnore]
    public long Keys => Files.Where(file => file.Range != 0).Sum(file => file.Keys);

    [JsonIgnore]
    public long Bytes => Files.Sum(file => file.Bytes);

    [JsonIgnore]
    public IEnumerable<string> Keyspaces => Ranges.Select(range => range.Keyspace).Distinct();
}

/// <summary>A range at one moment.</summary>
/// <param name="Range">Its id in that cluster.</param>
/// <param name="Keyspace">The keyspace's name.</param>
/// <param name="Revision">The moment as the range's revision; 0: it is not begun.</param>
/// <param name="At">The moment by the clock of whoever took the backup.</param>
/// <param name="Complete">Whether all its keys are in files.</param>
internal sealed record BackupRange(ulong Range, string Keyspace, ulong Revision, DateTimeOffset At, bool Complete);

/// <summary>A file of the backup.</summary>
/// <param name="Name">Within the backup's folder.</param>
/// <param name="Range">Whose keys it has; 0: it has leases, users, or writes of all ranges.</param>
/// <param name="Keys">How many, or how many leases.</param>
/// <param name="Bytes">Its length.</param>
/// <param name="Sha256">Of its bytes, hexadecimal.</param>
internal sealed record BackupFile(string Name, ulong Range, long Keys, long Bytes, string Sha256);

/// <summary>A lease and what was left of it when it was asked for.</summary>
internal sealed record BackupLease(string Lease, long TtlMs, long RemainingMs, DateTimeOffset At)
{
    /// <summary>So late a lease may end that nobody keeps alive: an election, and clocks that differ.</summary>
    private const long LateMs = 2000;

    /// <summary>What was left at a moment at which it lived. One that outlived its time was kept alive.</summary>
    public TimeSpan LeftAt(DateTimeOffset moment)
    {
        var left = RemainingMs + (long)(At - moment).TotalMilliseconds;
        return TimeSpan.FromMilliseconds(left < -LateMs ? TtlMs : Math.Clamp(left, 0, TtlMs));
    }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower,
    RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(BackupManifest))]
[JsonSerializable(typeof(BackupLease))]
[JsonSerializable(typeof(LogSegment))]
internal sealed partial class BackupJson : JsonSerializerContext;
