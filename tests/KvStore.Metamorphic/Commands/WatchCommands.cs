using KvStore.Client;
using KvStore.Metamorphic.Clients;

namespace KvStore.Metamorphic.Commands;

internal static class WatchCommands
{
    private const int WatchersMax = 3;

    public static async Task<string> StartWatchAsync(Step step)
    {
        if (step.Client.Watchers.Count == WatchersMax) return Step.Skipped;
        step.Client.Watchers.Add(new Watcher(step.Keyspace(), step.Interval(), Options(step)));
        await step.Client.Time.SettleAsync();
        return "started";
    }

    public static async Task<string> PollWatchAsync(Step step)
    {
        if (step.Recent(step.Client.Watchers) is not { } index) return Step.Skipped;
        await step.Client.Time.SettleAsync();
        return Poll(step, step.Client.Watchers[index]);
    }

    public static async Task<string> ReplayFromMarkAsync(Step step)
    {
        if (step.Mark() is not { } mark) return Step.Skipped;
        var unit = step.Unit();
        var revision = step.RevisionAt(mark, unit);
        // In the keyspace Keys.ByPrefix, always use a resume token. A prefix can span ranges there, so a start revision
        // would be accepted or refused depending on the age of the client's cluster map.
        var options = mark.Keyspace != Keys.ByPrefix && step.OneOf("revision", "token") == "revision"
            ? Options(step, fromRevision: revision + 1) : Options(step, token: mark.Token);
        using var watcher = new Watcher(step.Sdk.Keyspace(mark.Keyspace), KvRange.Prefix(unit), options);
        await step.Client.Time.SettleAsync();
        return watcher.Error is { } error ? throw error : step.Seen.Events(mark.Keyspace, watcher.TakeEvents());
    }

    /// <summary>Returns the events since the last poll, and removes a watch that has ended.</summary>
    public static string Poll(Step step, Watcher watcher)
    {
        var events = step.Seen.Events(watcher.Keyspace, watcher.TakeEvents());
        if (watcher.Error is not { } error) return events;
        step.Client.Watchers.Remove(watcher);
        return $"{events} ended with {Step.Refusal(error) ?? throw new ViolationException($"a watch failed: {error}")}";
    }

    private static KvWatchOptions Options(Step step, ulong fromRevision = 0, KvResumeToken? token = null) => new()
    {
        FromRevision = fromRevision, ResumeFrom = token,
        Previous = step.OneOf(Enum.GetValues<KvWatchPrevious>()),
        Kinds = step.OneOf(KvWatchKinds.All, KvWatchKinds.All, KvWatchKinds.Puts, KvWatchKinds.Deletes),
    };
}
