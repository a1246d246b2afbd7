using Google.Protobuf;

namespace KvStore.Grpc.Tests.Etcd;

/// <summary>The meaning of etcd's fields <c>key</c> and <c>range_end</c>.</summary>
internal static class KeyInterval
{
    public static bool Contains(ByteString start, ByteString end, ByteString key) => end.IsEmpty
        ? key == start
        : key.Span.SequenceCompareTo(start.Span) >= 0
            && (end == RequestGenerator.Unbounded || key.Span.SequenceCompareTo(end.Span) < 0);
}
