using KvStore.Client;
using KvStore.Client.Locks;

namespace KvStore.Metamorphic.Commands;

internal static class LockCommands
{
    private const string Election = "election";

    private static readonly string[] Names = ["first", "second"];

    public static async Task<string> AcquireLockAsync(Step step)
    {
        if (await step.Sdk.Locks.TryAcquireAsync(step.OneOf(Names), Options(step)) is not { } held) return "busy";
        step.Client.Locks.Add(held);
        return Granted(step, held.Fence);
    }

    public static async Task<string> ReleaseLockAsync(Step step)
    {
        if (step.Recent(step.Client.Locks) is not { } index) return Step.Skipped;
        await IgnoreLossAsync(step.Client.Locks[index].ReleaseAsync());
        // A release returns before all groups refuse the fencing token, so wait until they do.
        await step.Client.Time.SettleAsync();
        return "released";
    }

    public static async Task<string> DescribeLockAsync(Step step)
    {
        var found = await step.Sdk.Locks.DescribeAsync(step.OneOf(Names));
        return found.Holder is { } holder
            ? $"{holder.Value} {step.Seen.Token(found.Name, found.FencingToken)}" : "free";
    }

    public static async Task<string> CampaignAsync(Step step)
    {
        if (await step.Sdk.Elections.LeaderAsync(Election) is { } leader)
            return $"led by {leader.Value} {step.Seen.Token(Election, leader.FencingToken)}";
        var options = Options(step) with { Value = default };
        var leadership = await step.Sdk.Elections.CampaignAsync(Election, step.Value, options);
        step.Client.Leaderships.Add(leadership);
        return Granted(step, leadership.Fence);
    }

    public static async Task<string> ProclaimOrResignAsync(Step step)
    {
        if (step.Recent(step.Client.Leaderships) is not { } index) return Step.Skipped;
        var leadership = step.Client.Leaderships[index];
        if (step.OneOf("proclaim", "resign") == "resign") await IgnoreLossAsync(leadership.ResignAsync());
        else await leadership.ProclaimAsync(step.Value);
        await step.Client.Time.SettleAsync();
        return $"led by {(await step.Sdk.Elections.LeaderAsync(Election))?.Value}";
    }

    private static async Task IgnoreLossAsync(Task release)
    {
        try
        {
            await release;
        }
        catch (KvLeaseLostException e) when (e.InnerException is null)
        {
            // The release has succeeded. The client's clock decides on a loss, and differs between the variants.
        }
    }

    private static KvLockOptions Options(Step step) =>
        new() { TimeToLive = step.LeaseTtl(), Renewal = KvLockRenewal.None, Value = step.Value };

    private static string Granted(Step step, KvFence fence)
    {
        step.Client.Fences.Add(fence);
        step.Client.Labels.RequireGrowth($"the fencing token of {fence.Lock}", fence.Token);
        return step.Seen.Token(fence.Lock, fence.Token);
    }
}
