using System.Security.Cryptography;
using System.Text.Json;
using ZstdSharp;

namespace KvStore.Backup.Files;

/// <summary>Builds the errors for backup files that are missing or cannot be decoded.</summary>
internal static class Corruption
{
    public static KvBackupException Of(string path, string reason, Exception? cause = null) =>
        new(KvBackupError.Corrupt, $"{path} is corrupt: {reason}", cause);

    public static KvBackupException Missing(string path) => new(KvBackupError.Corrupt, $"{path} is missing");

    public static KvBackupException WrongLength(string path, long length, BackupFile file) =>
        Of(path, $"it has {length} bytes instead of {file.Bytes}");

    /// <summary>Whether the cipher, a decompressor or the JSON reader throws this exception for bad input.</summary>
    public static bool IsDecodingFailure(Exception error) =>
        error is JsonException or KeyNotFoundException or InvalidOperationException or FormatException
            or InvalidDataException or EndOfStreamException or ZstdException or AuthenticationTagMismatchException;
}
