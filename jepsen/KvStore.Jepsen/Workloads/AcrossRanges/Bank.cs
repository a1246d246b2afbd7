using System.Globalization;
using System.Text.Json.Nodes;
using KvStore.Client;

namespace KvStore.Jepsen.Workloads.AcrossRanges;

/// <summary>The keys of a bank: accounts in all ranges, and a receipt for each transfer.</summary>
internal static class Bank
{
    public const int Accounts = 16;
    public const long Deposit = 100;

    public static IReadOnlyList<string> AccountKeys { get; } =
        [.. Enumerable.Range(0, Accounts).Select(account => $"{RotatingKeys.Prefix(account)}/account/{account}")];

    public static IReadOnlyList<KvRange> AccountRanges { get; } =
        [.. RotatingKeys.Prefixes.Select(prefix => KvRange.Prefix($"{prefix}/account/"))];

    public static string ReceiptKey(int transfer) => $"{RotatingKeys.Prefix(transfer)}/receipt/{transfer}";

    public static long Number(string text) => long.Parse(text, CultureInfo.InvariantCulture);

    public static string Text(long amount) => amount.ToString(CultureInfo.InvariantCulture);

    public static async Task<JsonNode?> ScanAsync(IKvReader reader, IEnumerable<KvRange> ranges)
    {
        List<KvEntry> entries = [];
        foreach (var range in ranges)
        {
            await foreach (var entry in reader.ScanAsync(range)) entries.Add(entry);
        }

        return Describe(entries);
    }

    /// <summary>Formats the state for <see cref="BankHistory"/>. The balance of a missing account is null.</summary>
    public static JsonNode Describe(IEnumerable<KvEntry> entries) =>
        Describe(entries.Select(entry => (entry.KeyText, entry.ValueText)));

    /// <summary>Formats the state in the output of <c>kvctl export</c>.</summary>
    /// <exception cref="InvalidOperationException">The export repeats a key.</exception>
    public static JsonNode DescribeExport(string lines)
    {
        Dictionary<string, string> values = [];
        foreach (var line in lines.Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            var entry = JsonNode.Parse(line)!;
            if (!values.TryAdd((string)entry["key"]!, (string)entry["value"]!))
                throw new InvalidOperationException($"an export repeats the key {entry["key"]}");
        }

        return Describe(values.Select(entry => (entry.Key, entry.Value)));
    }

    private static JsonObject Describe(IEnumerable<(string Key, string Value)> entries)
    {
        var (balances, receipts) = (new JsonArray(new JsonNode?[Accounts]), new JsonArray());
        foreach (var (key, value) in entries)
        {
            var parts = key.Split('/');
            if (parts[^2] == "receipt") receipts.Add(Number(parts[^1]));
            else if (parts[^2] == "account") balances[(int)Number(parts[^1])] = Number(value);
        }

        return new JsonObject { ["balances"] = balances, ["receipts"] = receipts };
    }
}
