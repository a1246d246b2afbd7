using System.Runtime.InteropServices;

namespace KvStore.Storage.Wal;

/// <summary>
/// A native buffer for a whole segment, used while a WAL is opened and freed immediately afterwards. A managed array of
/// this size would trigger a full garbage collection, and would stay in memory until then.
/// </summary>
internal sealed unsafe class ReadBuffer : IDisposable
{
    private byte* _bytes;
    private long _capacity;

    /// <summary>The whole buffer, which begins with the span that <see cref="Take"/> has returned last.</summary>
    public ReadOnlySpan<byte> Content => new(_bytes, (int)_capacity);

    /// <summary>Returns a span of this length. Spans from earlier calls become invalid.</summary>
    public Span<byte> Take(long length)
    {
        if (length > _capacity)
        {
            Dispose();
            _bytes = (byte*)NativeMemory.Alloc((nuint)length);
            _capacity = length;
        }
        return new Span<byte>(_bytes, checked((int)length));
    }

    public void Dispose()
    {
        NativeMemory.Free(_bytes);
        _bytes = null;
        _capacity = 0;
    }
}
