using System.Globalization;

namespace KvStore.Bench;

/// <summary>Gives each caller two accounts in different ranges, and remembers their balances.</summary>
/// <param name="callers">The number of callers.</param>
/// <param name="keys">At least <see cref="KeysPerCaller"/> keys for each caller.</param>
/// <param name="commit">Runs one transaction, and returns whether its conditions held.</param>
internal sealed class TransferAccounts(int callers, BenchKeys keys, Func<BalanceChange[], ValueTask<bool>> commit)
{
    /// <summary>
    /// Each caller owns one key in each of the four ranges, and uses two of these keys as its accounts. The pair of
    /// ranges varies by caller, which spreads the load.
    /// </summary>
    public const int KeysPerCaller = 4;

    /// <summary>The amount that each caller has moved. Null means that it must first set its balances.</summary>
    private readonly long?[] _moved = new long?[callers];

    /// <exception cref="InvalidOperationException">An account does not hold what its caller wrote.</exception>
    public async ValueTask TransferAsync(int caller)
    {
        var before = _moved[caller];
        var after = before + 1 ?? 0;
        _moved[caller] = null;
        if (!await commit([Change(0, -before, -after), Change(1, before, after)]))
            throw new InvalidOperationException("An account does not have the balance that was last written.");
        _moved[caller] = after;

        BalanceChange Change(int side, long? from, long to) =>
            new(keys[(caller * KeysPerCaller) + ((caller + side) % KeysPerCaller)],
                from?.ToString(CultureInfo.InvariantCulture), to.ToString(CultureInfo.InvariantCulture));
    }
}
