using System.Text.Json.Nodes;
using KvStore.Client.Elections;
using KvStore.Client.Locks;
using KvStore.Jepsen.Recording;

namespace KvStore.Jepsen.Workloads;

/// <summary>
/// Writers campaign in elections, proclaim a value, and then resign or let their lease expire. Readers query the
/// current leader.
/// </summary>
internal sealed class ElectionWorkload : IWorkload
{
    private static readonly TimeSpan TimeToLive = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(20);
    private static readonly string[] Elections = ["scheduler", "janitor"];
    private int _values;

    public async Task StepAsync(RecordingClient actor, CancellationToken stop)
    {
        var election = Elections[actor.Random.Next(Elections.Length)];
        if (actor.Role == RecordingClientRole.Reader) await LeaderAsync(actor, election);
        else await LeadAsync(actor, election);
        await ThinkTime.RestAsync(actor, Rest, stop);
    }

    public Task<bool> FinishAsync(RecordingClient actor) =>
        FinalReads.AllAsync(Elections, election => LeaderAsync(actor, election));

    private async Task LeadAsync(RecordingClient actor, string election)
    {
        var options = new KvLockOptions
        {
            TimeToLive = TimeToLive, Wait = TimeSpan.FromSeconds(4),
            Renewal = actor.Random.Next(3) == 0 ? KvLockRenewal.None : KvLockRenewal.Automatic,
        };
        KvLeadership? leadership = null;
        var value = NewValue();
        await actor.WriteAsync(election, ElectionHistory.Campaign, value, async client =>
        {
            leadership = await client.Elections.CampaignAsync(election, value, options);
            return leadership.FencingToken;
        });
        if (leadership is null) return;
        try
        {
            await LeaderAsync(actor, election);
            if (actor.Random.Next(2) == 0)
                await Task.Delay(TimeToLive * 2 * actor.Random.NextDouble());
            var next = NewValue();
            await actor.WriteAsync(election, ElectionHistory.Proclaim, new JsonObject
            {
                ["token"] = leadership.FencingToken, ["value"] = next,
            }, async _ =>
            {
                await leadership.ProclaimAsync(next);
                return null;
            });
        }
        finally
        {
            await leadership.AbandonAsync();
        }
    }

    private string NewValue() => $"v{Interlocked.Increment(ref _values)}";

    private static Task<bool> LeaderAsync(RecordingClient actor, string election) =>
        actor.ReadAsync(election, ElectionHistory.Leader, async client =>
        await client.Elections.LeaderAsync(election) is { } leader
            ? new JsonObject { ["token"] = leader.FencingToken, ["value"] = leader.Value.ToString() } : null);
}
