namespace KvStore.Bench;

/// <summary>A write to one account, on condition that it holds <paramref name="Before"/> unless that is null.</summary>
internal readonly record struct BalanceChange(ReadOnlyMemory<byte> Account, string? Before, string After);
