namespace KvStore.Storage.Wal;

/// <summary>The header and the file offset of an intact batch that a scan has found.</summary>
internal readonly record struct BatchDescriptor(BatchHeader Header, long Offset)
{
    public long End => Offset + Header.TotalBytes;
}
