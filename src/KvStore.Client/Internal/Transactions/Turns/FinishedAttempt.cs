namespace KvStore.Client.Internal.Transactions.Turns;

/// <summary>An attempt whose body has returned.</summary>
/// <param name="Turn">The attempt's entry in the queue of a contended key.</param>
/// <param name="Attempt">The closed attempt.</param>
/// <param name="Writes">Its writes, or null if the body threw, so that only its reads are validated.</param>
internal sealed record FinishedAttempt(Turn Turn, ClientTransactionAttempt Attempt, WriteBuffer? Writes);
