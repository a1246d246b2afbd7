using System.Text;

namespace KvStore.Protocol.Queues;

/// <summary>The keys from <paramref name="Start"/> (inclusive) to <paramref name="End"/> (exclusive).</summary>
internal readonly record struct QueueInterval(ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End)
{
    public static QueueInterval Between(string start, string end) =>
        new(Encoding.UTF8.GetBytes(start), Encoding.UTF8.GetBytes(end));

    public static QueueInterval OfKey(string key) => Between(key, key + '\0');

    /// <summary>Returns the keys under a prefix that ends with '/'. The next byte after '/' is '0'.</summary>
    public static QueueInterval Under(string prefix) => Between(prefix, prefix[..^1] + '0');

    public bool IsEmpty => Start.Span.SequenceCompareTo(End.Span) >= 0;

    /// <summary>Returns the part of this interval that follows a key.</summary>
    public QueueInterval After(ReadOnlyMemory<byte> key) => this with { Start = (byte[])[.. key.Span, 0] };
}
