namespace KvStore.Simulation.DiskFaults;

/// <summary>A block of a WAL segment, with the content that a write has given it.</summary>
internal sealed record WrittenBlock(string Path, int Offset, byte[] Content)
{
    /// <summary>False if the WAL has deleted or reused the segment since.</summary>
    public bool IsUnchanged => File.Exists(Path) && File.ReadAllBytes(Path).AsSpan(Offset).StartsWith(Content);
}
