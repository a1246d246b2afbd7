using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.Jepsen.Workloads.AcrossRanges;

/// <summary>
/// A roster workload that detects phantoms. Each roster consists of one prefix in each range. A transaction scans all
/// these prefixes, and inserts or deletes a key.
/// </summary>
internal sealed class PhantomWorkload : RosterWorkload
{
    private int _members;

    protected override async Task<List<string>> ReadMembersAsync(IKvReader reader, int roster)
    {
        List<string> members = [];
        foreach (var prefix in RotatingKeys.Prefixes)
        {
            await foreach (var entry in reader.ScanAsync(KvRange.Prefix(Folder(prefix, roster))))
                members.Add(entry.KeyText);
        }

        return members;
    }

    protected override void Add(IKvTransactionContext tx, int roster, List<string> members, Random random) =>
        tx.Put($"{Folder(RotatingKeys.Prefix(random.Next()), roster)}{Interlocked.Increment(ref _members)}", "");

    protected override void Remove(IKvTransactionContext tx, string member) => tx.Delete(member);

    private static string Folder(string prefix, int roster) => $"{prefix}/roster/{roster}/";
}
