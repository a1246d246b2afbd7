using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Client.Transactions;
using KvStore.Jepsen.Recording;

namespace KvStore.Jepsen.Workloads.AcrossRanges;

/// <summary>
/// Maintains rosters, which are sets of keys that must always have one or two members. A transaction that finds one
/// member adds another, and a transaction that finds two removes one. Concurrent transactions write different keys in
/// different ranges, so only the validation of their reads keeps the count within its bounds. No transaction repairs a
/// broken roster, so the final reads see it.
/// </summary>
internal abstract class RosterWorkload : IWorkload
{
    private const int Rosters = 4;
    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(15);

    public async Task PrepareAsync(WorkloadContext site, CancellationToken cancellationToken) =>
        await site.Client.Current.RunAsync(tx =>
        {
            for (var roster = 0; roster < Rosters; roster++) Add(tx, roster, [], new Random(roster));
            return Task.CompletedTask;
        }, cancellationToken);

    public async Task StepAsync(RecordingClient actor, CancellationToken stop)
    {
        var roster = actor.Random.Next(Rosters);
        await (actor.Role == RecordingClientRole.Writer ? ChangeAsync(actor, roster) : ReadAsync(actor, roster));
        await ThinkTime.RestAsync(actor, Rest, stop);
    }

    /// <summary>
    /// Reads and changes each roster a final time. A successful change proves that no key lock was left behind.
    /// </summary>
    public async Task<bool> FinishAsync(RecordingClient actor)
    {
        for (var roster = 0; roster < Rosters; roster++)
        {
            if (!await FinalReads.RepeatAsync(() => ChangeAsync(actor, roster))
                || !await FinalReads.RepeatAsync(() => ReadAsync(actor, roster)))
                return false;
        }

        return true;
    }

    /// <summary>Returns the keys of a roster's members.</summary>
    protected abstract Task<List<string>> ReadMembersAsync(IKvReader reader, int roster);

    protected abstract void Add(IKvTransactionContext tx, int roster, List<string> members, Random random);

    protected abstract void Remove(IKvTransactionContext tx, string member);

    private Task<bool> ReadAsync(RecordingClient actor, int roster) =>
        actor.ReadAsync("", RosterHistory.Snapshot, roster, async client => Describe(
            await ReadMembersAsync(await client.SnapshotAsync(), roster)));

    private Task<bool> ChangeAsync(RecordingClient actor, int roster) =>
        actor.WriteAsync("", RosterHistory.Change, roster, client => client.RunAsync(async tx =>
        {
            var members = await ReadMembersAsync(tx, roster);
            if (members.Count == 1) Add(tx, roster, members, actor.Random);
            else if (members.Count == 2) Remove(tx, members[actor.Random.Next(2)]);
            return (JsonNode?)Describe(members);
        }));

    private static JsonArray Describe(List<string> members) => new([.. members.Select(key => JsonValue.Create(key))]);
}
