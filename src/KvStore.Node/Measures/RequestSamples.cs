using KvStore.StateMachine.Commands;

namespace KvStore.Node.Measures;

/// <summary>The keys of a busy range's most recently sampled requests. Thread-safe.</summary>
internal sealed class RequestSamples
{
    public const int Capacity = 256;

    private readonly Queue<byte[]> _keys = new();

    public void Add(ReadOnlySpan<byte> key)
    {
        // Truncate the key. This loses no split point, because longer keys occur only in ranges that are never split.
        var copy = key[..Math.Min(key.Length, CommandLimits.KeyBytesMax)].ToArray();
        lock (_keys)
        {
            if (_keys.Count == Capacity) _keys.Dequeue();
            _keys.Enqueue(copy);
        }
    }

    /// <summary>Returns the keys, oldest first, or null if they are too few to show a distribution.</summary>
    public byte[][]? ToArray()
    {
        lock (_keys) return _keys.Count < Capacity * 3 / 4 ? null : [.. _keys];
    }
}
