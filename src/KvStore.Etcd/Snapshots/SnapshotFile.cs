using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using KvStore.Etcd.V3;
using static KvStore.Etcd.Snapshots.BoltReader;

namespace KvStore.Etcd.Snapshots;

/// <summary>A verified etcd snapshot, or the database file of a stopped etcd, which lacks the checksum.</summary>
internal sealed class SnapshotFile
{
    private const long TtlSecondsMax = 9_000_000_000;
    private static readonly Version NewestStorage = new(3, 7, int.MaxValue);

    private readonly BoltReader _database;
    private readonly long _compaction;

    /// <summary>Reads and verifies the whole file, which must stay open while the records are enumerated.</summary>
    /// <exception cref="InvalidDataException">The file is invalid. Callers can append the message to the file's
    /// name.</exception>
    public SnapshotFile(Stream file, CancellationToken cancellationToken = default)
    {
        _database = new BoltReader(file);
        var trailer = file.Length % _database.PageBytes;
        HasChecksum = trailer == SHA256.HashSizeInBytes;
        if (trailer != 0 && !HasChecksum)
            throw new InvalidDataException("is truncated or has extra bytes: it ends within a page or its checksum");
        Hash = Convert.ToHexStringLower(VerifyHash(file, file.Length - trailer, cancellationToken));
        foreach (var (key, value, _) in Required(SnapshotSchema.Meta))
        {
            // A scheduled compaction counts like a finished one, because it takes effect when it is scheduled, and etcd
            // finishes it after a restart.
            if (key.Span.SequenceEqual(SnapshotSchema.FinishedCompaction)
                || key.Span.SequenceEqual(SnapshotSchema.ScheduledCompaction))
                _compaction = Math.Max(_compaction, SnapshotSchema.ParseRevision(value.Span).Revision);
            if (key.Span.SequenceEqual(SnapshotSchema.StorageVersion)
                && Version.TryParse(Encoding.UTF8.GetString(value.Span), out var version) && version > NewestStorage)
                throw new InvalidDataException($"has the storage version {version}, but {NewestStorage.ToString(2)} is "
                    + "the newest supported. Copy the running etcd with 'kvctl etcd migrate' instead.");
        }
        var revision = Math.Max(_compaction, 1);
        foreach (var record in Records())
        {
            cancellationToken.ThrowIfCancellationRequested();
            revision = Math.Max(revision, record.ModRevision);
        }
        Content = new SnapshotContent(revision, _compaction, Records(),
            [.. Required(SnapshotSchema.Leases).Select(ToLease)]) { Accounts = ReadAccounts() };
    }

    public SnapshotContent Content { get; }

    /// <summary>The SHA-256 hash of the database in hexadecimal digits.</summary>
    public string Hash { get; }

    public bool HasChecksum { get; }

    private byte[] VerifyHash(Stream file, long length, CancellationToken cancellationToken)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var buffer = new byte[64 << 10];
        for (file.Position = 0; file.Position < length;)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var part = buffer.AsSpan(0, (int)Math.Min(buffer.Length, length - file.Position));
            file.ReadExactly(part);
            hash.AppendData(part);
        }
        var computed = hash.GetHashAndReset();
        if (!HasChecksum) return computed;
        var stored = buffer.AsSpan(0, computed.Length);
        file.ReadExactly(stored);
        return stored.SequenceEqual(computed) ? computed : throw Corrupted("its SHA-256 checksum does not match");
    }

    private IEnumerable<BoltEntry> Required(byte[] bucket) => _database.Bucket(bucket)
        ?? throw new InvalidDataException(
            $"is a bbolt database, but not etcd's: it has no bucket '{Encoding.UTF8.GetString(bucket)}'");

    private IEnumerable<KeyValue> Records()
    {
        var previous = (Revision: 0L, Sub: 0L);
        foreach (var entry in Required(SnapshotSchema.Keys))
        {
            var (revision, sub, isDeletion) = SnapshotSchema.ParseRevision(entry.Key.Span);
            if (revision < 2)
                throw new InvalidDataException($"has a write at revision {revision}, but etcd's first write is at 2");
            // If the file has no checksum, require consecutive revisions after the compaction. A missing revision is
            // then the only sign that a page has lost entries.
            if (!HasChecksum && previous.Revision > _compaction
                && (revision, sub) != (previous.Revision, previous.Sub + 1)
                && (revision, sub) != (previous.Revision + 1, 0))
                throw Corrupted($"writes are missing after revision {previous.Revision}");
            previous = (revision, sub);
            // Skip the empty record that `etcdutl snapshot restore --bump-revision` writes at the revision that it
            // compacts.
            if (entry.Value.IsEmpty && !isDeletion && revision <= _compaction) continue;
            var record = Parse(KeyValue.Parser, entry, "a write");
            if (record.Key.IsEmpty || (!isDeletion && (record.ModRevision != revision || record.Version < 1
                || record.CreateRevision < 1 || record.CreateRevision > revision)))
                throw Corrupted($"a write of revision {revision} has an invalid key, revision or version");
            yield return isDeletion ? new KeyValue { Key = record.Key, ModRevision = revision } : record;
        }
    }

    private SnapshotAccounts ReadAccounts()
    {
        var (isEnabled, revision) = (false, 1UL);
        foreach (var (key, value, _) in Required(SnapshotSchema.Auth))
        {
            if (key.Span.SequenceEqual(SnapshotSchema.AuthEnabled))
                isEnabled = value.Span is [(0 or 1) and var flag]
                    ? flag == 1 : throw Corrupted("authentication is neither enabled nor disabled");
            if (key.Span.SequenceEqual(SnapshotSchema.AuthRevision))
                revision = value.Length == sizeof(ulong) ? BinaryPrimitives.ReadUInt64BigEndian(value.Span)
                    : throw Corrupted("the revision of the users is malformed");
        }
        return new SnapshotAccounts(isEnabled, revision,
            ReadNamed(SnapshotSchema.Users, StoredUser.Parser, user => user.Name, "a user"),
            ReadNamed(SnapshotSchema.Roles, StoredRole.Parser, role => role.Name, "a role"));
    }

    private List<T> ReadNamed<T>(byte[] bucket, MessageParser<T> parser, Func<T, string> nameOf, string what)
        where T : IMessage<T> =>
    [
        .. Required(bucket).Select(entry => Parse(parser, entry, what) is var item
            && entry.Key.Span.SequenceEqual(Encoding.UTF8.GetBytes(nameOf(item)))
                ? item : throw Corrupted($"{what} is stored under another name")),
    ];

    private static StoredLease ToLease(BoltEntry entry) =>
        Parse(StoredLease.Parser, entry, "a lease") is { Id: not 0, Ttl: > 0 and <= TtlSecondsMax } lease
        && entry.Key.Length == sizeof(long) && BinaryPrimitives.ReadInt64BigEndian(entry.Key.Span) == lease.Id
            ? lease : throw Corrupted("a lease has an invalid id or TTL");

    private static T Parse<T>(MessageParser<T> parser, BoltEntry entry, string what) where T : IMessage<T>
    {
        try
        {
            return parser.ParseFrom(entry.Value.Span);
        }
        catch (InvalidProtocolBufferException)
        {
            throw Corrupted($"{what} is not well-formed protobuf");
        }
    }
}
