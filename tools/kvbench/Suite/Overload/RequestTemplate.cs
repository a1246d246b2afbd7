using System.Buffers;

namespace KvStore.Bench.Suite.Overload;

/// <summary>An encoded call, into whose copies random keys and values are written.</summary>
internal sealed class RequestTemplate
{
    private readonly LoadShape _shape;
    private readonly byte[] _bytes;
    private readonly int _keyOffset, _valueOffset;

    /// <param name="encode">Encodes a call with a key, which is ASCII text, and a value that a get ignores.</param>
    public RequestTemplate(LoadShape shape, Func<byte[], byte[], byte[]> encode)
    {
        var (key, value) = (shape.AnyKey().Span.ToArray(), shape.AnyValue().ToArray());
        _shape = shape;
        _bytes = encode(key, value);
        _keyOffset = _bytes.AsSpan().IndexOf(key);
        _valueOffset = _bytes.AsSpan().IndexOf(value);
    }

    public int Length => _bytes.Length;

    public void WriteTo(IBufferWriter<byte> output)
    {
        var copy = output.GetSpan(Length);
        _bytes.CopyTo(copy);
        _shape.AnyKey().Span.CopyTo(copy[_keyOffset..]);
        if (_valueOffset >= 0) _shape.AnyValue().Span.CopyTo(copy[_valueOffset..]);
        output.Advance(Length);
    }
}
