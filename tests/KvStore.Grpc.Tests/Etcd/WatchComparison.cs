using Grpc.Core;
using KvStore.Etcd.V3;
using Filter = KvStore.Etcd.V3.WatchCreateRequest.Types.FilterType;

namespace KvStore.Grpc.Tests.Etcd;

/// <summary>
/// Keeps the same watches open on etcd and on KvStore, and compares the events that they deliver. An additional etcd
/// watch on all keys shows which event each watch must deliver last, so the comparison does not depend on timing.
/// </summary>
internal sealed class WatchComparison(ChannelBase etcd, ChannelBase kvStore, StoreFacts facts, Findings findings)
    : IDisposable
{
    private readonly RecordedWatchStream _history = new("etcd", etcd), _theirs = new("etcd", etcd),
        _ours = new("KvStore", kvStore);
    private readonly SortedDictionary<long, OpenWatch> _open = [];

    /// <param name="From">The first revision that the watch reports.</param>
    /// <param name="Compacted">The compaction revision at the time when the watch was created.</param>
    private sealed record OpenWatch(WatchCreateRequest Request, long From, long Compacted);

    public IReadOnlyList<long> OpenIds => [.. _open.Keys];

    public async Task StartAsync()
    {
        var all = new WatchCreateRequest { Key = RequestGenerator.Unbounded, RangeEnd = RequestGenerator.Unbounded };
        await _history.SendAsync(new WatchRequest { CreateRequest = all });
        await _history.NextControlAsync();
    }

    public async Task CreateAsync(WatchCreateRequest watch)
    {
        var request = new WatchRequest { CreateRequest = watch };
        if (DeliberateDifferences.RefusalOf(watch, facts.Revision) is { } refusal)
        {
            await _ours.SendAsync(request);
            findings.Compare(request, Outcome.Of(refusal), Outcome.Of(await _ours.NextControlAsync()));
            return;
        }
        var created = await ExchangeAsync(request);
        if (created.Canceled) return;
        if (watch.StartRevision == 0 || watch.StartRevision >= facts.Compacted)
        {
            var from = watch.StartRevision == 0 ? facts.Revision + 1 : watch.StartRevision;
            _open[created.WatchId] = new OpenWatch(watch, from, facts.Compacted);
            return;
        }
        var (theirs, ours) = (await _theirs.NextControlAsync(), await _ours.NextControlAsync());
        findings.Compare(request, Outcome.Of(theirs), Outcome.Of(ours));
    }

    /// <summary>
    /// Receives a watch's pending events, and then cancels the watch on both servers. If the id is unknown, neither
    /// server responds to the cancellation.
    /// </summary>
    public async Task CancelAsync(long id)
    {
        var request = new WatchRequest { CancelRequest = new() { WatchId = id } };
        if (!_open.TryGetValue(id, out var watch))
        {
            await Task.WhenAll(_theirs.SendAsync(request), _ours.SendAsync(request));
            return;
        }
        await ReceiveEventsAsync(id, watch);
        await ExchangeAsync(request);
        _open.Remove(id);
        var expected = new WatchResponse
        {
            Events = { Matching(watch).Where(IsAtCompaction), _theirs.EventsOf(id).Where(e => !IsAtCompaction(e)) },
        };
        var actual = new WatchResponse { Events = { _ours.EventsOf(id) } };
        findings.CompareEvents(watch.Request, expected.Events, actual.Events);

        bool IsAtCompaction(Event change) => DeliberateDifferences.IsAtCompaction(change, watch.Compacted);
    }

    /// <summary>
    /// Sends a progress request to both servers and compares the responses. It receives all pending events first,
    /// because etcd 3.4 responds immediately even if it has events left to send.
    /// </summary>
    public async Task RequestProgressAsync()
    {
        // Skip the request if no watch is open or a watch starts at a future revision, because etcd 3.6 does not
        // respond in those cases.
        if (_open.Count == 0 || _open.Values.Any(watch => watch.Request.StartRevision > facts.Revision)) return;
        await ReceiveAllEventsAsync();
        await ExchangeAsync(new WatchRequest { ProgressRequest = new() });
    }

    /// <summary>
    /// Receives all pending events and cancels the watches that may still be reading history, because a compaction
    /// would race with both. Only a delivered event proves that a watch has finished reading history.
    /// </summary>
    public async Task PrepareCompactionAsync()
    {
        await ReceiveAllEventsAsync();
        foreach (var id in OpenIds)
            if (!_theirs.EventsOf(id).Any(change => change.Kv.ModRevision > _open[id].Compacted)) await CancelAsync(id);
    }

    public void Dispose()
    {
        _history.Dispose();
        _theirs.Dispose();
        _ours.Dispose();
    }

    private Task ReceiveHistoryAsync() =>
        facts.Revision > 1 ? _history.ReadUntilAsync(0, facts.Revision, "on all keys") : Task.CompletedTask;

    private async Task ReceiveAllEventsAsync()
    {
        await ReceiveHistoryAsync();
        foreach (var (id, watch) in _open) await ReceiveEventsAsync(id, watch);
    }

    private async Task ReceiveEventsAsync(long id, OpenWatch watch)
    {
        await ReceiveHistoryAsync();
        if (Matching(watch).LastOrDefault() is not { } last) return;
        await _ours.ReadUntilAsync(id, last.Kv.ModRevision, watch);
        if (!DeliberateDifferences.IsAtCompaction(last, watch.Compacted))
            await _theirs.ReadUntilAsync(id, last.Kv.ModRevision, watch);
    }

    private IEnumerable<Event> Matching(OpenWatch watch)
    {
        var start = watch.Request.Key.IsEmpty ? RequestGenerator.Unbounded : watch.Request.Key;
        return _history.EventsOf(0).Where(change => change.Kv.ModRevision >= watch.From
            && KeyInterval.Contains(start, watch.Request.RangeEnd, change.Kv.Key)
            && !watch.Request.Filters.Contains(
                change.Type == Event.Types.EventType.Put ? Filter.Noput : Filter.Nodelete));
    }

    private async Task<WatchResponse> ExchangeAsync(WatchRequest request)
    {
        await Task.WhenAll(_theirs.SendAsync(request), _ours.SendAsync(request));
        var (theirs, ours) = (await _theirs.NextControlAsync(), await _ours.NextControlAsync());
        findings.Compare(request, Outcome.Of(theirs), Outcome.Of(ours));
        if (theirs.WatchId != ours.WatchId) findings.AssertNone();
        return theirs;
    }
}
