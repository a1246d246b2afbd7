using System.Text.Json;
using KvStore.Backup.Encryption;
using KvStore.Backup.Files;
using KvStore.Client;

namespace KvStore.Backup.Continuous;

/// <summary>A write, as <see cref="SegmentLines"/> stores it in one line of a segment.</summary>
/// <param name="Range">The id of the range.</param>
/// <param name="Revision">The revision of the write in that range.</param>
/// <param name="Second">The date of the write, in Unix seconds.</param>
/// <param name="Entry">The key after the write.</param>
internal readonly record struct LoggedWrite(ulong Range, ulong Revision, long Second, BackupEntry Entry)
{
    private const string Expired = "expired", LeaseEnded = "lease_ended";

    /// <inheritdoc cref="KvWatchEvent.Cause"/>
    public KvDeletionCause Cause { get; private init; }

    public static void WriteCause(Utf8JsonWriter json, KvDeletionCause cause)
    {
        if (cause != KvDeletionCause.None)
            json.WriteString("cause"u8, cause == KvDeletionCause.Expired ? Expired : LeaseEnded);
    }

    /// <summary>Parses every write to some ranges of one keyspace, lazily and in the stored order.</summary>
    /// <exception cref="KvBackupException">The content is invalid.</exception>
    public static IEnumerable<LoggedWrite> ReadAll(BackupFileContent content, BackupKey? key, string keyspace,
        Predicate<ulong> isWanted)
    {
        foreach (var line in content.ReadLines(key, ReadLine))
            if (line is { } write) yield return write;

        // The lines with leases and users have no range.
        LoggedWrite? ReadLine(JsonElement json) =>
            !json.TryGetProperty("range"u8, out var range) || !isWanted(range.GetUInt64()) ? null
                : new LoggedWrite(range.GetUInt64(), json.GetProperty("revision"u8).GetUInt64(), ReadSecond(json),
                    BackupEntry.Read(json, keyspace)) { Cause = ReadCause(json) };
    }

    /// <summary>As in a watch, a cause that only a later release knows counts as none.</summary>
    private static KvDeletionCause ReadCause(JsonElement json) =>
        (json.TryGetProperty("cause"u8, out var cause) ? cause.GetString() : null) switch
        {
            Expired => KvDeletionCause.Expired,
            LeaseEnded => KvDeletionCause.LeaseEnded,
            _ => KvDeletionCause.None,
        };

    private static long ReadSecond(JsonElement json) =>
        json.GetProperty("second"u8).GetInt64() is >= 0 and <= SegmentManifest.SecondMax and var second
            ? second : throw new FormatException("The date of a write is out of range.");
}
