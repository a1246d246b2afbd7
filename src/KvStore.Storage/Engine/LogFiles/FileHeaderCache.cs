namespace KvStore.Storage.Engine.LogFiles;

/// <summary>
/// Keeps the headers of the compressed log files that were read most recently, and always the newest one. A caller of
/// <see cref="Acquire"/> or <see cref="Add"/> receives a reference to the header, which it must release. Thread-safe.
/// </summary>
/// <param name="resized">Called when an added header has changed the size in whole mebibytes.</param>
internal sealed class FileHeaderCache(long limitBytes, Action? resized = null)
{
    private const int MebibyteShift = 20;

    /// <summary>The headers by the id of their file. The dictionary is also the lock that guards all fields.</summary>
    private readonly Dictionary<long, LinkedListNode<(long File, CompressedFileHeader Header)>> _byFile = [];
    private readonly LinkedList<(long File, CompressedFileHeader Header)> _byLastUse = [];
    private long _bytes, _reportedMebibytes;

    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>Returns null if the file's header is not cached.</summary>
    public CompressedFileHeader? Acquire(long file)
    {
        lock (_byFile)
        {
            if (!_byFile.TryGetValue(file, out var node)) return null;
            _byLastUse.Remove(node);
            _byLastUse.AddLast(node);
            var isAcquired = false;
            node.Value.Header.DangerousAddRef(ref isAcquired);
            return node.Value.Header;
        }
    }

    /// <summary>Takes over a header. An evicted header is freed when its last reader has released it.</summary>
    public void Add(long file, CompressedFileHeader header)
    {
        var isAcquired = false;
        header.DangerousAddRef(ref isAcquired);
        lock (_byFile)
        {
            Evict(file);
            while (_bytes + header.MemoryBytes > limitBytes && _byLastUse.First is { } oldest) Evict(oldest.Value.File);
            _byFile.Add(file, _byLastUse.AddLast((file, header)));
            _bytes += header.MemoryBytes;
        }

        var mebibytes = Bytes >> MebibyteShift;
        if (Interlocked.Exchange(ref _reportedMebibytes, mebibytes) != mebibytes) resized?.Invoke();
    }

    public void Remove(long file)
    {
        lock (_byFile) Evict(file);
    }

    private void Evict(long file)
    {
        if (!_byFile.Remove(file, out var node)) return;
        _byLastUse.Remove(node);
        _bytes -= node.Value.Header.MemoryBytes;
        node.Value.Header.Dispose();
    }
}
