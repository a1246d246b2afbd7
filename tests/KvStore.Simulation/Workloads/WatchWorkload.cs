using System.Text;
using KvStore.Node.Watches;
using KvStore.Simulation.Checks;
using KvStore.Simulation.Clients;
using KvStore.Simulation.CrossGroup;
using KvStore.Simulation.Running;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Simulation.Workloads;

/// <summary>
/// Clients write bursts while they watch a key, a prefix or a whole range, from now or from a past or future revision.
/// The watch queues are small and little history is retained, so that watches fall behind and need revisions that have
/// been compacted. If the run tests transactions across Raft groups, the clients write with <see cref="BlindWrites"/>.
/// </summary>
internal sealed class WatchWorkload : IWorkload
{
    private const int Keys = 8;
    private static readonly string[] Prefixes = ["aw/", "hw/", "pw/", "xw/"];

    private readonly SimulationRun _run;
    private readonly CommittedWrites _log;
    private readonly WatchCheck _check;
    private readonly BurstWrites _writes = new(Prefixes, Keys);
    private readonly List<WatchLeg> _current = [];
    private bool _isRecording;

    public WatchWorkload(SimulationRun run, string name)
    {
        (_run, Name) = (run, name);
        _log = run.CrossesGroups || run.Options.MovesRanges ? run.CrossGroup.Log : new CommittedWrites(run.Cluster);
        _log.KeepAheadOfCompaction(run.Replicas);
        _check = new WatchCheck(run.Findings, _log);
        var (before, queue, history) = (run.Cluster.Configure, 300 + run.Cluster.Seed % 7 * 500,
            200 + run.Cluster.Seed % 5 * 200);
        run.Cluster.Configure = options => (before?.Invoke(options) ?? options) with
        {
            WatchQueueBytes = (int)queue, HistoryRevisionsKept = history,
            WatchBookmarkInterval = TimeSpan.FromSeconds(1),
        };
    }

    public string Name { get; }

    public async Task RunAsync(SimulatedClient client)
    {
        if (!_isRecording) RecordLogPeriodically();
        var writes = _run.CrossesGroups ? new BlindWrites(Prefixes, Keys).RunAsync(client) : _writes.RunAsync(client);
        await Task.WhenAll(writes, WatchAsync(client));
    }

    public async Task ReadAllAsync(SimulatedClient client)
    {
        _log.Record();
        var limit = _run.Cluster.Clock.Now + TimeSpan.FromSeconds(40);
        var follower = new WatchFollower(client, _check);
        // Other workloads may still write, so record the revision that each watch must reach before waiting for it.
        var newest = _current.ToDictionary(leg => leg,
            leg => _log.NewestOf(_run.RangeOf(Encoding.UTF8.GetString(leg.Query.Start.Span))!.Id));
        bool IsCaughtUp(WatchLeg leg) => leg.Position >= newest[leg];
        await Task.WhenAll(
            _current.Where(leg => !leg.IsOver).Select(
                leg => follower.FollowAsync(leg, () => IsCaughtUp(leg) || _run.Cluster.Clock.Now > limit)));
        foreach (var leg in _current)
            if (!leg.IsOver && !IsCaughtUp(leg))
                _run.Findings.Report(WatchCheck.Name, $"{leg}: it never comes to {newest[leg]}",
                    SimulationVerdict.Stuck);
        _log.Record();
    }

    public void Finish()
    {
        _check.Finish();
        _run.Count("events told by watches", _check.Events);
        _run.Count("times that watches were resumed, at any node", _check.Resumed);
        _run.Count("watches that compaction ended", _check.Compacted);
        _run.Count("changes of leaders", _run.Leaderships);
    }

    private async void RecordLogPeriodically()
    {
        _isRecording = true;
        while (!_run.IsOver && !_run.IsHalted)
        {
            _log.Record();
            await _run.Cluster.DelayAsync(TimeSpan.FromMilliseconds(50));
        }
    }

    private async Task WatchAsync(SimulatedClient client)
    {
        var follower = new WatchFollower(client, _check);
        WatchLeg? last = null;
        while (!client.IsOver && !_run.IsHalted)
        {
            if (NewLeg(client) is not { } leg)
            {
                await client.ThinkAsync();
                continue;
            }
            if (last is not null) _current.Remove(last);
            _current.Add(last = leg);
            var until = _run.Cluster.Clock.Now
                + client.Random.Between(TimeSpan.FromSeconds(2), TimeSpan.FromSeconds(40));
            await follower.FollowAsync(leg, () => client.IsOver || _run.Cluster.Clock.Now > until);
            for (var i = 0; i < leg.Told.Count; i++) _run.OperationAnswered();
            _run.Count("watches");
        }
    }

    private WatchLeg? NewLeg(SimulatedClient client)
    {
        var prefix = client.Random.Pick(Prefixes);
        var key = $"{prefix}{client.Random.Next(Keys)}";
        if (_run.RangeOf(key) is not { } range) return null;
        var newest = _log.NewestOf(range.Id);
        Revision? from = client.Random.Next(10) switch
        {
            < 5 => null,
            < 9 => new Revision(1 + (ulong)client.Random.Between(0, (long)newest + 1)),
            _ => new Revision(newest + 100_000),
        };
        // Watch a whole range only if ranges do not move. A split would require dividing the watch, which the SDK does
        // but this client does not.
        var (start, end) = client.Random.Next(_run.Options.MovesRanges ? 2 : 3) switch
        {
            0 => (key, key + "\0"),
            1 => (prefix, prefix + "\x7F"),
            _ => (Encoding.UTF8.GetString(range.Start.Span), Encoding.UTF8.GetString(range.End.Span)),
        };
        var kinds = client.Random.Next(4) switch { 0 => WatchKinds.Puts, 1 => WatchKinds.Deletes, _ => WatchKinds.All };
        var query =
            new WatchQuery(new RangeRoute(range.Id, range.Epoch), Encoding.UTF8.GetBytes(start),
                Encoding.UTF8.GetBytes(end), from, kinds,
                client.Random.Chance(50) ? PreviousValueMode.Included : PreviousValueMode.Omitted);
        return _check.Begin(range.Id, query, $"client {client.Number}'s watch of [{start}, {end})");
    }
}
