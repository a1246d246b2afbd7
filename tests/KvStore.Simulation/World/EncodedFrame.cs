using System.Buffers;

namespace KvStore.Simulation.World;

/// <summary>
/// The encoded bytes of a frame. They are either a private copy in a pooled array, which the last owner must return
/// with <c>Release</c>, or a cached array that all copies of the frame share.
/// </summary>
internal readonly struct EncodedFrame
{
    private readonly byte[] _array;
    private readonly int _length;
    private readonly bool _isPooled;

    private EncodedFrame(byte[] array, int length, bool isPooled, ulong hash) =>
        (_array, _length, _isPooled, Hash) = (array, length, isPooled, hash);

    /// <summary>The hash of the bytes, for the trace.</summary>
    public ulong Hash { get; }

    public ReadOnlySpan<byte> Span => _array.AsSpan(0, _length);

    public static EncodedFrame Pooled(ReadOnlySpan<byte> bytes) => Pooled(bytes, TraceLog.HashOf(bytes));

    public static EncodedFrame Kept(ReadOnlySpan<byte> bytes) =>
        new(bytes.ToArray(), bytes.Length, false, TraceLog.HashOf(bytes));

    /// <summary>Returns a copy that is released independently.</summary>
    public EncodedFrame Copy() => _isPooled ? Pooled(Span, Hash) : this;

    public void Release()
    {
        if (_isPooled) ArrayPool<byte>.Shared.Return(_array);
    }

    private static EncodedFrame Pooled(ReadOnlySpan<byte> bytes, ulong hash)
    {
        var array = ArrayPool<byte>.Shared.Rent(bytes.Length);
        bytes.CopyTo(array);
        return new EncodedFrame(array, bytes.Length, true, hash);
    }
}
