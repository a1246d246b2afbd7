using System.Globalization;
using KvStore.Simulation.Checks;
using KvStore.Simulation.World;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Simulation.CrossGroup;

/// <summary>Accounts in all ranges whose balances add up to zero. An absent account has a balance of zero.</summary>
internal sealed class Bank(string label, int accountsPerRange, Findings findings)
{
    public const string Check = "bank total";

    public string Label => label;

    /// <summary>The key intervals that contain the accounts, one per range.</summary>
    public IReadOnlyList<KeyInterval> Spans { get; } =
        [.. Steps.RangeLetters.Select(letter => KeyInterval.Under($"{letter}-{label}/"))];

    public bool Has(string key) => Spans.Any(span => span.Contains(key));

    public string PickAccount(VirtualRandom random) => Account(random.Next(Spans.Count), random);

    /// <summary>Picks two random accounts in different ranges.</summary>
    public (string From, string To) PickPair(VirtualRandom random)
    {
        var from = random.Next(Spans.Count);
        return (Account(from, random), Account((from + 1 + random.Next(Spans.Count - 1)) % Spans.Count, random));
    }

    /// <summary>Returns a put that sets the account to its previously read balance plus the amount.</summary>
    public static TransactionOperation Add(string account, string? value, long amount) =>
        Steps.Put(account, (BalanceOf(value) + amount).ToString(CultureInfo.InvariantCulture));

    /// <summary>
    /// Checks that the balances in <paramref name="state"/> add up to zero. Pass null if the state could not be read,
    /// in which case the check passes.
    /// </summary>
    public void Audit(string source, IEnumerable<KeyValuePair<string, string>>? state)
    {
        var accounts = state?.Where(pair => Has(pair.Key)).ToList() ?? [];
        if (accounts.Sum(account => BalanceOf(account.Value)) is var total and not 0)
            findings.Report(Check, $"in {source}, the balances add up to {total}: {string.Join(" ", accounts)}");
    }

    private string Account(int range, VirtualRandom random) => $"{Spans[range].Start}{random.Next(accountsPerRange)}";

    private static long BalanceOf(string? value) =>
        value is null ? 0 : long.Parse(ValueTag.PayloadOf(value), CultureInfo.InvariantCulture);
}
