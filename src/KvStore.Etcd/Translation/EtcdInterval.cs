using Google.Protobuf;

namespace KvStore.Etcd.Translation;

/// <summary>The keys that etcd's <c>key</c> and <c>range_end</c> select.</summary>
internal readonly record struct EtcdInterval(ByteString Key, ByteString RangeEnd)
{
    public bool IsSingleKey => RangeEnd.IsEmpty;

    /// <summary>
    /// Whether the end is not greater than the key. etcd accepts such an interval, but the native API refuses it.
    /// </summary>
    public bool IsEmpty => !IsSingleKey && !IsUnbounded && RangeEnd.Span.SequenceCompareTo(Key.Span) <= 0;

    /// <summary>True if the native request needs an end.</summary>
    public bool HasEnd => !IsSingleKey && !IsEmpty;

    /// <summary>The end as the native API expects it, where an empty end means the end of the keyspace.</summary>
    public ByteString End => IsUnbounded ? ByteString.Empty : RangeEnd;

    private bool IsUnbounded => RangeEnd.Span is [0];
}
