using Google.Protobuf;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Telemetry;

/// <summary>A key as stored in diagnostic records. A long key is truncated to limit memory use.</summary>
/// <param name="Head">The key, or the beginning of a long key.</param>
/// <param name="Hash">The hash of a long key, and 0 for any other.</param>
internal readonly record struct TruncatedKey(KeyspaceId Keyspace, ByteString Head, ulong Hash = 0)
{
    public const int HeadBytesMax = 192;

    public static TruncatedKey Of(KeyspaceId keyspace, ReadOnlySpan<byte> key) =>
        new(keyspace, ByteString.CopyFrom(HeadOf(key)), HashOf(key));

    public static ReadOnlySpan<byte> HeadOf(ReadOnlySpan<byte> key) => key[..Math.Min(key.Length, HeadBytesMax)];

    public static ulong HashOf(ReadOnlySpan<byte> key) => key.Length > HeadBytesMax ? StableHash.Compute(key) | 1 : 0;
}
