namespace KvStore.Node.Transactions;

/// <summary>Key locks that keep other writers away until a transaction takes them over or they expire.</summary>
/// <param name="Token">The value for the transaction's <c>reservation</c> field.</param>
/// <param name="TimeToLive">How long the locks last at most.</param>
public sealed record KeyReservation(byte[] Token, TimeSpan TimeToLive);
