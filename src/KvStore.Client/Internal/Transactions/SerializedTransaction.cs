using Google.Protobuf;

namespace KvStore.Client.Internal.Transactions;

/// <summary>A transaction that is ready to be sent, with what the dispatcher must know about it.</summary>
/// <param name="Key">The first key, which routes the transaction.</param>
/// <param name="Bytes">The request.</param>
internal readonly record struct SerializedTransaction(ByteString Key, byte[] Bytes)
{
    /// <inheritdoc cref="SingleKey.IsAllOf"/>
    public bool IsOnOneKey { get; init; }

    /// <inheritdoc cref="SingleKey.MayReturnValue"/>
    public bool MayReturnValue { get; init; }

    /// <inheritdoc cref="Operation.LeavesUnit"/>
    public bool LeavesUnit { get; init; }
}
