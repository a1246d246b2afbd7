using System.Buffers;
using System.Runtime.CompilerServices;

namespace KvStore.Storage.Engine.Index.Stored;

/// <summary>
/// Builds the index block of one log page, which lists the page's records without their values. Each record is
/// delta-encoded against the previous one (docs/internals/formats/engine.md). The encoding is deterministic, so the
/// scrubber can verify a page by encoding it again and comparing the blocks.
/// </summary>
internal sealed class IndexBlockWriter : IDisposable
{
    /// <summary>
    /// The maximum size of an entry without its key: the flags, and ten varints of at most ten bytes.
    /// </summary>
    private const int FieldBytesMax = 101;

    private byte[] _bytes = ArrayPool<byte>.Shared.Rent(4096);
    private byte[] _key = [];
    private int _length, _keyLength, _offset;
    private ulong _incarnation, _revision, _lease;

    public ReadOnlySpan<byte> Block => _bytes.AsSpan(0, _length);

    /// <param name="offset">The record's position in its page. It grows from call to call.</param>
    /// <param name="isAbandoned">See <see cref="Faster.RecordHeaderState.Abandoned"/>.</param>
    public void Add(int offset, in RecordId id, in RecordHead head, bool isAbandoned)
    {
        var key = head.Key;
        if (_bytes.Length - _length < FieldBytesMax + key.Length) Grow(FieldBytesMax + key.Length);
        var shared = key.CommonPrefixLength(_key.AsSpan(0, _keyLength));
        var (bytes, at) = (_bytes, _length);
        bytes[at++] = (byte)((head.IsTombstone ? IndexEntryFlags.Tombstone : 0)
            | (head.HasDeadline ? IndexEntryFlags.Deadline : 0) | (isAbandoned ? IndexEntryFlags.Abandoned : 0)
            | (id.Incarnation.Value != _incarnation ? IndexEntryFlags.NewIncarnation : 0)
            | (head.Create != 0 ? IndexEntryFlags.Created : 0));
        at = Write(bytes, at, (ulong)(offset - _offset));
        if (id.Incarnation.Value != _incarnation) at = Write(bytes, at, id.Incarnation.Value);
        at = Write(bytes, at, ZigZag(id.Revision.Value, _revision));
        at = Write(bytes, at, id.Sub);
        if (head.Create != 0) at = Write(bytes, at, id.Revision.Value - head.Create);
        at = Write(bytes, at, head.Version);
        at = Write(bytes, at, ZigZag(head.LeaseOrDeadline, _lease));
        at = Write(bytes, at, (ulong)head.ValueLength);
        at = Write(bytes, at, (ulong)shared);
        at = Write(bytes, at, (ulong)(key.Length - shared));
        key[shared..].CopyTo(bytes.AsSpan(at));
        _length = at + key.Length - shared;

        if (_key.Length < key.Length) _key = new byte[2 * key.Length];
        key.CopyTo(_key);
        (_keyLength, _offset) = (key.Length, offset);
        (_incarnation, _revision, _lease) = (id.Incarnation.Value, id.Revision.Value, head.LeaseOrDeadline);
    }

    public void Dispose()
    {
        ArrayPool<byte>.Shared.Return(_bytes);
        (_bytes, _length) = ([], 0);
    }

    private static ulong ZigZag(ulong value, ulong previous)
    {
        var difference = (long)(value - previous);
        return (ulong)((difference << 1) ^ (difference >> 63));
    }

    /// <returns>The position after the number.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int Write(byte[] bytes, int at, ulong value)
    {
        for (; value >= 0x80; value >>= 7) bytes[at++] = (byte)(value | 0x80);
        bytes[at] = (byte)value;
        return at + 1;
    }

    private void Grow(int extraBytes)
    {
        var larger = ArrayPool<byte>.Shared.Rent(Math.Max(2 * _bytes.Length, _length + extraBytes));
        Block.CopyTo(larger);
        ArrayPool<byte>.Shared.Return(_bytes);
        _bytes = larger;
    }
}
