using Google.Protobuf;
using KvStore.Shared.Versions;

namespace KvStore.Client.Internal.Transactions;

/// <summary>A transaction that is ready to be sent, with what the dispatcher must know about it.</summary>
/// <param name="Key">The first key, which routes the transaction.</param>
/// <param name="Bytes">The request.</param>
/// <param name="UsesTtl">Whether a put sets or keeps a TTL.</param>
internal readonly record struct SerializedTransaction(ByteString Key, byte[] Bytes, bool UsesTtl)
{
    /// <inheritdoc cref="SingleKey.IsAllOf"/>
    public bool IsOnOneKey { get; init; }

    /// <inheritdoc cref="SingleKey.MayReturnValue"/>
    public bool MayReturnValue { get; init; }

    /// <inheritdoc cref="Operation.Feature"/>
    public ClusterFeature? Feature { get; init; }
}
