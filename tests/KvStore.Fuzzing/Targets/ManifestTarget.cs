using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using KvStore.Backup;
using KvStore.Backup.Catalog;
using KvStore.Backup.Continuous;
using KvStore.Backup.Encryption;
using KvStore.Backup.Files;

namespace KvStore.Fuzzing.Targets;

/// <summary>
/// The manifests of full backups, log segments and heartbeats. An input is a manifest, to which the target adds the
/// checksum. It is also read as a whole file. Readers must be able to use every manifest that is accepted.
/// </summary>
internal sealed class ManifestTarget : FuzzTarget
{
    private static readonly DateTimeOffset Time = DateTimeOffset.FromUnixTimeSeconds(1_000_000);
    private static readonly string WrappedKey = Convert.ToBase64String(new byte[60]);

    private static readonly KeyspaceSet Keyspaces = new(IsComplete: true, LastId: 2,
    [
        new StoredKeyspace(1, "shop", "prefix")
        {
            SpreadPrefixes = ["61"], Placement = new(["east"], "zone", Replicas: 3, ["west"]),
            Indexes = [new("61", "email", [new("/email", "text", Lowercase: true, Each: false)], Unique: true)],
        },
    ], [new StoredKeyspaceDrop(2, "old", Second: 20, SavedSecond: 10)]);

    private static readonly BackupManifest Full = new(BackupFormat.Newest, "cluster", Time, Time, WrappedKey, 0,
    [
        new BackupRange(1, "shop", 5, Time, Complete: true) { Keys = new("", "6d"), KeyspaceId = 1 },
        new BackupRange(2, "shop", 7, Time, Complete: false) { Keys = new("6d", ""), KeyspaceId = 1, Resume = [1] },
    ], [new BackupFile("000001.jsonl.zst", 1, Keys: 3, Bytes: 90, "ab")])
    {
        Definitions = Keyspaces, NewestLeases = [9], PredecessorIds = ["former"], MissingKeyspaces = ["away"],
        UnorderedFiles = [new BackupFile("000002.jsonl.zst", 2, Keys: 1, Bytes: 30, "cd")],
    };

    private static readonly SegmentManifest Segment =
        new(BackupFormat.Newest, "cluster", "log", Log: 1, Time, Key: null, PromisedSeconds: 60, Number: 2, Time,
            [new LogRange(1, "shop", After: 5, Through: 8, Second: 30) { Keys = new("", ""), KeyspaceId = 1 }],
            Full.Files[0])
        {
            Definitions = Keyspaces, Previous = new(BackupFolder.NameAt(Time), Last: 4, ["shop"]),
        };

    public override IEnumerable<byte[]> Seeds =>
    [
        JsonSerializer.SerializeToUtf8Bytes(Full, BackupJson.Default.BackupManifest),
        JsonSerializer.SerializeToUtf8Bytes(Segment, BackupJson.Default.SegmentManifest),
        JsonSerializer.SerializeToUtf8Bytes(
            new LogHeartbeat(BackupFormat.Current, null, 2, "ab", Time, [40]), BackupJson.Default.LogHeartbeat),
        ManifestEnvelope.Seal(Segment, BackupJson.Default.SegmentManifest, key: null),
    ];

    public override string[] Words => ["\"0001-01-01T00:00:00Z\"", "\"9999-12-31T23:59:59Z\"", "\"../a\"", "=", " "];

    public override bool Run(byte[] input)
    {
        var file = input.AsSpan().StartsWith("{\"manifest\""u8) ? input : ManifestEnvelope.Seal(input, key: null);
        return Read(file, BackupJson.Default.BackupManifest, Use) || Read(file, BackupJson.Default.SegmentManifest, Use)
            || Read(file, BackupJson.Default.LogHeartbeat, heartbeat => Use(heartbeat.Extend(Segment)));
    }

    private static bool Read<T>(byte[] file, JsonTypeInfo<T> type, Action<T> use) where T : class, IManifest
    {
        if (Unless<KvBackupException, T>(() => ManifestEnvelope.Open("file", file, type, _ => null))
            is not { } manifest)
            return false;
        if (manifest.Key is { } wrapped) Assert.Null(BackupKey.Unwrap(wrapped, new byte[BackupKey.Bytes]));
        use(manifest);
        var written = ManifestEnvelope.Seal(manifest, type, key: null);
        Assert.Equal(written,
            ManifestEnvelope.Seal(ManifestEnvelope.Open("file", written, type, _ => null), type, null));
        return true;
    }

    private static void Use(BackupManifest manifest)
    {
        Assert.False(manifest.IsBehind(manifest));
        Assert.Equal(manifest.Keys, manifest.InterleaveRanges().Sum(file => file.Keys));
        Assert.All(manifest.Files, file => Assert.Equal(file.Name, Path.GetFileName(file.Name)));
        Assert.All([.. manifest.PredecessorIds ?? [], .. manifest.MissingKeyspaces ?? []],
            (string name) => Assert.NotNull(name));
        _ = (manifest.Bytes, manifest.KnownLeases.ToList(), Segment.Continues(manifest.Definitions, manifest.Ranges));
        Use(manifest.Definitions, manifest.Ranges);
    }

    private static void Use(SegmentManifest segment)
    {
        Assert.True(segment.Until <= segment.Latest);
        Assert.All(segment.Previous?.Keyspaces ?? [], name => Assert.NotNull(name));
        _ = (RecoveryPoints.Format(segment.Until), RecoveryPoints.Format(segment.Latest + 1), segment.Follows(Segment),
            Segment.Follows(segment), segment.Continues(Full.Definitions, Full.Ranges));
        Use(segment.Definitions, segment.Ranges);
    }

    private static void Use(KeyspaceSet? keyspaces, IReadOnlyList<IStoredRange> ranges)
    {
        foreach (var range in ranges) Convert.FromHexString(range.Keys?.Start ?? "");
        foreach (var drop in keyspaces?.Dropped ?? []) RecoveryPoints.Format(drop.Second);
        foreach (var keyspace in keyspaces?.Live ?? [])
        {
            _ = (keyspace.ToOptions(), keyspace.Placement?.ToPlacement());
            keyspace.SpreadPrefixes?.ForEach(prefix => Convert.FromHexString(prefix));
            keyspace.Indexes?.ForEach(index => index.ToDefinition(Convert.FromHexString(index.Prefix)));
        }
        Assert.InRange(BackupFormat.Of(keyspaces), BackupFormat.Current, BackupFormat.Newest);
    }
}
