using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.Jepsen.Workloads.AcrossRanges;

/// <summary>
/// A roster workload that detects write skew. Each roster consists of one flag in each range. A transaction reads all
/// flags, and sets or clears one.
/// </summary>
internal sealed class WriteSkewWorkload : RosterWorkload
{
    private const string On = "on", Off = "off";

    protected override async Task<List<string>> ReadMembersAsync(IKvReader reader, int roster)
    {
        var flags = await Task.WhenAll(Flags(roster).Select(key => reader.GetAsync(key).AsTask()));
        return [.. Flags(roster).Where((_, i) => flags[i]?.ValueText == On)];
    }

    protected override void Add(IKvTransactionContext tx, int roster, List<string> members, Random random)
    {
        var others = Flags(roster).Except(members).ToList();
        tx.Put(others[random.Next(others.Count)], On);
    }

    protected override void Remove(IKvTransactionContext tx, string member) => tx.Put(member, Off);

    private static IEnumerable<string> Flags(int roster) =>
        RotatingKeys.Prefixes.Select(prefix => $"{prefix}/flag/{roster}");
}
