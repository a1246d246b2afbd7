namespace KvStore.Bench;

/// <summary>
/// Sets an account's balance to <paramref name="After"/>. If <paramref name="Before"/> is not null, the current balance
/// must equal it.
/// </summary>
internal readonly record struct BalanceChange(ReadOnlyMemory<byte> Account, string? Before, string After);
