using System.Globalization;
using KvStore.Client;

namespace KvStore.Transfers;

/// <summary>
/// Runs the README's transfer from 64 concurrent callers over accounts in all ranges, and audits the total with
/// snapshots. At the end, it checks that every transfer was applied exactly once.
/// </summary>
/// <param name="pause">The average time between two transfers of one caller.</param>
public sealed class Bank(KvClient client, TimeSpan pause)
{
    private const int Callers = 64;
    private const int Accounts = 400;
    private const long OpeningBalance = 100;
    private const long Amount = 30;

    private static readonly TimeSpan AuditPause = TimeSpan.FromMilliseconds(50);

    /// <summary>The account owners. Each name sorts into a different range of the default keyspace.</summary>
    private static readonly string[] Owners = ["ann", "ian", "pat", "zoe"];

    private static readonly string[] Keys =
        [.. Enumerable.Range(0, Accounts).Select(i => $"{Owners[i % Owners.Length]}{i}/balance")];

    /// <summary>The expected balance of each account, given all transfers that have completed.</summary>
    private readonly long[] _expected = [.. Enumerable.Repeat(OpeningBalance, Accounts)];

    /// <summary>Opens the accounts and transfers money until <paramref name="stop"/> completes.</summary>
    /// <exception cref="InvalidDataException">A total or a balance is wrong.</exception>
    public async Task RunAsync(Task stop, TextWriter output)
    {
        await client.RunAsync(tx =>
        {
            foreach (var key in Keys) tx.Put(key, $"{OpeningBalance}");
            return Task.CompletedTask;
        });
        await output.WriteLineAsync($"opened {Accounts} accounts with a total of {Accounts * OpeningBalance}");

        var callers = Task.WhenAll(Enumerable.Range(0, Callers).Select(n => TransferUntilAsync(new Random(n), stop)));
        var audits = 0;
        using var pace = new PeriodicTimer(AuditPause + pause);
        for (; !callers.IsCompleted; audits++)
        {
            var total = (await ReadBalancesAsync()).Sum();
            if (total != Accounts * OpeningBalance)
                throw new InvalidDataException($"A snapshot has a total of {total}.");
            await pace.WaitForNextTickAsync();
        }
        var transfers = (await callers).Sum();
        if (!(await ReadBalancesAsync()).SequenceEqual(_expected))
            throw new InvalidDataException("The balances do not match the transfers that were acknowledged.");
        await output.WriteLineAsync($"{transfers} transfers applied exactly once, {audits} snapshots audited");
    }

    private async Task<int> TransferUntilAsync(Random random, Task stop)
    {
        var transfers = 0;
        // Each caller has its own rate, so that the transfers do not arrive in bursts.
        using var pace = pause > TimeSpan.Zero ? new PeriodicTimer((0.5 + random.NextDouble()) * pause) : null;
        while (!stop.IsCompleted)
        {
            if (pace is not null) await pace.WaitForNextTickAsync();
            var (from, to) = (random.Next(Accounts), random.Next(Accounts));
            try
            {
                await TransferAsync(Keys[from], Keys[to]);
            }
            catch (InvalidOperationException e) when (e.Message == "Insufficient funds.")
            {
                // Nothing was written, so the caller picks another pair of accounts.
                continue;
            }
            Interlocked.Add(ref _expected[from], -Amount);
            Interlocked.Add(ref _expected[to], Amount);
            transfers++;
        }
        return transfers;
    }

    private Task TransferAsync(string from, string to) =>
        client.RunAsync(async tx =>
        {
            if (await tx.IncrementAsync(from, -Amount) < 0)
                throw new InvalidOperationException("Insufficient funds.");
            await tx.IncrementAsync(to, Amount);
        });

    private async Task<long[]> ReadBalancesAsync()
    {
        var snapshot = await client.SnapshotAsync();
        var values = new Dictionary<string, string>();
        await foreach (var entry in snapshot.ScanAsync(KvRange.All)) values[entry.KeyText] = entry.ValueText;
        return [.. Keys.Select(key => long.Parse(values[key], CultureInfo.InvariantCulture))];
    }
}
