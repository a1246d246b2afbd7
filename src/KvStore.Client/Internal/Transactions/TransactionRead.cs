namespace KvStore.Client.Internal.Transactions;

/// <summary>The result of a transaction's get.</summary>
/// <param name="Entry">The entry, or null if the key does not exist.</param>
/// <param name="IsContended">Whether the key's leader is currently making transactions queue to update the key.</param>
internal readonly record struct TransactionRead(KvEntry? Entry, bool IsContended);
