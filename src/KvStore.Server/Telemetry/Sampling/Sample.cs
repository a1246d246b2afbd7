using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using KvStore.Node.Measures;
using KvStore.StateMachine;

namespace KvStore.Server.Telemetry.Sampling;

/// <summary>One sampled event on a key. It represents 1 / <see cref="Probability"/> such events.</summary>
internal struct Sample
{
    public CallOrigin Origin;
    public KeyspaceId Keyspace;
    public float Count;
    public float Amount;

    /// <summary>The weight with which the event was selected.</summary>
    public long Weight;
    public float Probability;

    /// <inheritdoc cref="TruncatedKey.Hash"/>
    public ulong Hash;
    private int _length;
    private Head _head;

    /// <inheritdoc cref="TruncatedKey.Head"/>
    [UnscopedRef]
    public readonly ReadOnlySpan<byte> Key => _head[.._length];

    public void SetKey(ReadOnlySpan<byte> key)
    {
        (_length, Hash) = (Math.Min(key.Length, TruncatedKey.HeadBytesMax), TruncatedKey.HashOf(key));
        key[.._length].CopyTo(_head);
    }

    [InlineArray(TruncatedKey.HeadBytesMax)]
    private struct Head
    {
        private byte _first;
    }
}
