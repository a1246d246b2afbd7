using static System.Buffers.Binary.BinaryPrimitives;

namespace KvStore.Etcd.Snapshots;

/// <summary>The names and keys of etcd's buckets (docs/internals/formats/etcd-snapshot.md).</summary>
internal static class SnapshotSchema
{
    public static readonly byte[] Keys = [.. "key"u8], Leases = [.. "lease"u8], Meta = [.. "meta"u8],
        Auth = [.. "auth"u8], Users = [.. "authUsers"u8], Roles = [.. "authRoles"u8];

    /// <summary>The buckets of a new etcd, in key order.</summary>
    public static readonly byte[][] Buckets =
    [
        [.. "alarm"u8], Auth, Roles, Users, [.. "cluster"u8], Keys, Leases, [.. "members"u8], [.. "members_removed"u8],
        Meta,
    ];

    /// <summary>Keys of the bucket <see cref="Meta"/>.</summary>
    public static readonly byte[] FinishedCompaction = [.. "finishedCompactRev"u8],
        ScheduledCompaction = [.. "scheduledCompactRev"u8], StorageVersion = [.. "storageVersion"u8];

    /// <summary>Keys of the bucket <see cref="Auth"/>.</summary>
    public static readonly byte[] AuthEnabled = [.. "authEnabled"u8], AuthRevision = [.. "authRevision"u8];

    private const int RevisionBytes = 17;
    private const byte Separator = (byte)'_', Tombstone = (byte)'t';

    /// <param name="sub">The position of a write within its revision.</param>
    public static byte[] RevisionKey(long revision, long sub = 0, bool isDeletion = false)
    {
        var key = new byte[RevisionBytes + (isDeletion ? 1 : 0)];
        WriteInt64BigEndian(key, revision);
        key[8] = Separator;
        WriteInt64BigEndian(key.AsSpan(9), sub);
        if (isDeletion) key[^1] = Tombstone;
        return key;
    }

    /// <exception cref="InvalidDataException">The bytes are not a revision.</exception>
    public static (long Revision, long Sub, bool IsDeletion) ParseRevision(ReadOnlySpan<byte> key) =>
        (key.Length == RevisionBytes || (key.Length == RevisionBytes + 1 && key[^1] == Tombstone))
        && key[8] == Separator && ReadInt64BigEndian(key) is >= 0 and var revision
            ? (revision, ReadInt64BigEndian(key[9..]), key.Length > RevisionBytes)
            : throw BoltReader.Corrupted("a revision is malformed");
}
