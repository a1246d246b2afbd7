namespace KvStore.Node.Apply;

/// <summary>
/// The response buffers that have received results since the last flush. Flushing them together means that a caller
/// whose writes span many ranges and groups receives one message and is woken once. Not thread-safe.
/// </summary>
internal sealed class PendingResponses
{
    private readonly List<IResponseBuffer> _buffers = [];

    /// <summary>
    /// Adds a buffer to the next flush. Duplicates are harmless, because a repeated flush does nothing.
    /// </summary>
    public void Add(IResponseBuffer? buffer)
    {
        if (buffer is not null && (_buffers.Count == 0 || _buffers[^1] != buffer)) _buffers.Add(buffer);
    }

    public void Flush()
    {
        foreach (var buffer in _buffers) buffer.Flush();
        _buffers.Clear();
    }
}
