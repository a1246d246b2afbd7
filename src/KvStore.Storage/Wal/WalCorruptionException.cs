namespace KvStore.Storage.Wal;

/// <summary>
/// The WAL or the votes file is corrupt, so the node refuses to start. The message names the file, the offset and the
/// repair command.
/// </summary>
public sealed class WalCorruptionException(string message, string file, long offset) : IOException(message)
{
    public string File { get; } = file;
    public long Offset { get; } = offset;
}
