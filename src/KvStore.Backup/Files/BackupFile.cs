namespace KvStore.Backup.Files;

/// <summary>A manifest's description of one data file.</summary>
/// <param name="Name">The file's name within the folder of the manifest.</param>
/// <param name="Range">The range whose keys the file holds, or 0 for leases, users and log segments.</param>
/// <param name="Keys">The number of keys, leases or writes in the file.</param>
/// <param name="Bytes">The stored length.</param>
/// <param name="Sha256">The hexadecimal SHA-256 of the stored bytes.</param>
internal sealed record BackupFile(string Name, ulong Range, long Keys, long Bytes, string Sha256)
{
    /// <summary>
    /// Whether the fields are valid. In particular, the name must not refer to a file outside the folder.
    /// </summary>
    public bool IsWellFormed() =>
        Keys is >= 0 and <= int.MaxValue && Bytes is >= 0 and <= int.MaxValue
        && Name is [not '.', ..] and { Length: <= 64 } && Name.All(c => char.IsAsciiLetterOrDigit(c) || c == '.');
}
