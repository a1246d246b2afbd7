using System.Globalization;
using KvStore.Client;
using KvStore.Client.Transactions;
using KvStore.Simulation.World;

namespace KvStore.Metamorphic.Contention;

/// <summary>One call in a transaction's body, which can run both in the SDK and on a model of the keys.</summary>
internal sealed record BodyStep(BodyStep.Call Kind, string Key)
{
    private const string Counter = "h/last", Entries = "p/entry/", Scanned = "a/";

    private static readonly string[] Keys = ["a/1", "a/2", "h/1", "p/1"];

    /// <summary>The kinds of calls. <see cref="Update"/> and all later members are atomic updates.</summary>
    public enum Call { Increment, Add, GetValue, GetEntry, Scan, Put, Delete, Update, KeepMaximum, Append }

    public static BodyStep Choose(VirtualRandom random) => new(random.Pick(Enum.GetValues<Call>()), random.Pick(Keys));

    public static string Describe(IEnumerable<KeyValuePair<string, long>> entries) =>
        string.Join(' ', entries.Select(entry => $"{entry.Key}={entry.Value}"));

    public static async Task<string> DescribeAsync(IAsyncEnumerable<KvEntry> entries) =>
        string.Join(' ', (await entries.ToListAsync()).Select(entry => $"{entry.KeyText}={entry.ValueText}"));

    /// <returns>The result that the body sees, or null if the call has none.</returns>
    public async Task<string?> RunAsync(IKvTransactionContext transaction)
    {
        switch (Kind)
        {
            case Call.Increment: return Text(await transaction.IncrementAsync(Key));
            case Call.GetValue: return await transaction.GetStringAsync(Key);
            case Call.GetEntry: return (await transaction.GetAsync(Key))?.ValueText;
            case Call.Scan: return await DescribeAsync(transaction.ScanAsync(KvRange.Prefix(Scanned)));
            case Call.Add: await transaction.AddAsync(Key, 10); break;
            case Call.Put: transaction.Put(Key, "7"); break;
            case Call.Delete: transaction.Delete(Key); break;
            case Call.Update: await transaction.UpdateAsync(Key, KvUpdate.Increment(-3)); break;
            case Call.KeepMaximum: await transaction.UpdateAsync(Key, KvUpdate.KeepMaximum(9)); break;
            case Call.Append: await transaction.UpdateAsync(Counter, KvUpdate.NumberedPut(Entries, "1")); break;
        }
        return null;
    }

    /// <inheritdoc cref="RunAsync"/>
    public string? Run(SortedDictionary<string, long> model)
    {
        var exists = model.TryGetValue(Key, out var value);
        switch (Kind)
        {
            case Call.Increment: return Text(model[Key] = value + 1);
            case Call.GetValue or Call.GetEntry: return exists ? Text(value) : null;
            case Call.Scan:
                return Describe(model.Where(entry => entry.Key.StartsWith(Scanned, StringComparison.Ordinal)));
            case Call.Add: model[Key] = value + 10; break;
            case Call.Put: model[Key] = 7; break;
            case Call.Delete: model.Remove(Key); break;
            case Call.Update: model[Key] = value - 3; break;
            case Call.KeepMaximum: model[Key] = exists ? Math.Max(value, 9) : 9; break;
            case Call.Append: model[$"{Entries}{model[Counter] = model.GetValueOrDefault(Counter) + 1:D20}"] = 1; break;
        }
        return null;
    }

    private static string Text(long number) => number.ToString(CultureInfo.InvariantCulture);
}
