using System.Collections.Concurrent;
using System.Globalization;
using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Jepsen.Recording;

namespace KvStore.Jepsen.Workloads;

/// <summary>
/// Writers put and delete the keys of a few feeds, each of which is a prefix in one range. Readers watch a feed, stop,
/// and resume from their resume token at any node. At the end, each feed is watched from its first revision, and the
/// events that the readers received are compared with that complete history.
/// </summary>
internal sealed class WatchWorkload : IWorkload
{
    private const int KeysOfFeed = 6;
    private static readonly string[] Feeds = ["a-feed/", "h-feed/", "p-feed/", "u-feed/"];
    private static readonly TimeSpan RestOfWriter = TimeSpan.FromMilliseconds(25);
    private static readonly TimeSpan FinalTimeout = TimeSpan.FromSeconds(60);
    private readonly ConcurrentDictionary<RecordingClient, FeedPosition> _places = new();
    private int _values;
    private int _watches;

    public bool NeedsHistory => true;

    public Task StepAsync(RecordingClient actor, CancellationToken stop) =>
        actor.Role == RecordingClientRole.Reader ? WatchAsync(actor, stop) : WriteAsync(actor, stop);

    public async Task<bool> FinishAsync(RecordingClient actor)
    {
        foreach (var feed in Feeds)
            if (!await FinalReads.RepeatAsync(() => WholeAsync(actor, feed))) return false;
        return true;
    }

    private async Task WriteAsync(RecordingClient actor, CancellationToken stop)
    {
        var feed = Feeds[actor.Random.Next(Feeds.Length)];
        var key = string.Create(CultureInfo.InvariantCulture, $"{feed}{actor.Random.Next(KeysOfFeed)}");
        if (actor.Random.Next(5) == 0)
        {
            await actor.WriteAsync(feed, WatchHistory.Delete, key, async client =>
            {
                var deleted = await client.DeleteAsync(key);
                return deleted.Existed ? (JsonNode)deleted.Revision : null;
            });
        }
        else
        {
            var value = Interlocked.Increment(ref _values).ToString(CultureInfo.InvariantCulture);
            await actor.WriteAsync(feed, WatchHistory.Put, new JsonArray(key, value),
                async client => (await client.PutAsync(key, value)).Revision);
        }
        await ThinkTime.RestAsync(actor, RestOfWriter, stop);
    }

    /// <summary>
    /// Watches a feed for up to a few seconds, and records the events as one segment. The client's next step resumes
    /// the watch from there.
    /// </summary>
    private async Task WatchAsync(RecordingClient actor, CancellationToken stop)
    {
        var place =
            _places.GetOrAdd(actor,
                _ => new FeedPosition(Feeds[actor.Random.Next(Feeds.Length)], Interlocked.Increment(ref _watches), null,
                    null));
        // Occasionally start a new watch instead of resuming.
        if (actor.Random.Next(12) == 0)
            place = new FeedPosition(Feeds[actor.Random.Next(Feeds.Length)], Interlocked.Increment(ref _watches), null,
                null);
        using var leave = CancellationTokenSource.CreateLinkedTokenSource(stop);
        leave.CancelAfter(TimeSpan.FromMilliseconds(200 + actor.Random.Next(4000)));
        await actor.ReadAsync(place.Feed, WatchHistory.Watch, async client =>
        {
            var stretch = new WatchSegmentRecorder(place);
            try
            {
                await foreach (var batch in client.WatchAsync(KvRange.Prefix(place.Feed),
                    new KvWatchOptions { ResumeFrom = place.Token, Bookmarks = KvWatchBookmarks.Deliver }, leave.Token))
                    stretch.Add(batch);
            }
            catch (OperationCanceledException) when (leave.IsCancellationRequested)
            {
                // Cancellation is the normal end of a segment.
                place = stretch.End;
            }
            catch (KvException) when (stretch.HasBegun)
            {
                // Keep the events that arrived before the failure.
                place = stretch.End;
            }
            return stretch.ToJson();
        });
        _places[actor] = place;
    }

    /// <summary>Writes a final key, and then records all events of the feed up to that write.</summary>
    private static async Task<bool> WholeAsync(RecordingClient actor, string feed)
    {
        ulong last = 0;
        if (!await actor.WriteAsync(feed, WatchHistory.Put, new JsonArray(feed + "end", "end"),
            async client => last = (await client.PutAsync(feed + "end", "end")).Revision))
            return false;
        var isWhole = true;
        var isAnswered = await actor.ReadAsync(feed, WatchHistory.Whole, async client =>
        {
            using var timeLimit = new CancellationTokenSource(FinalTimeout);
            var stretch = new WatchSegmentRecorder(new FeedPosition(feed, 0, null, 0));
            try
            {
                await foreach (var batch in client.WatchAsync(KvRange.Prefix(feed),
                    new KvWatchOptions { FromRevision = 1 }, timeLimit.Token))
                {
                    stretch.Add(batch);
                    if (batch.Revision >= last) break;
                }
            }
            catch (OperationCanceledException) when (timeLimit.IsCancellationRequested)
            {
                // The history is incomplete, so the caller retries.
                isWhole = false;
            }
            return stretch.ToJson();
        });
        return isAnswered && isWhole;
    }

    /// <summary>The position of a watch. The revision is null until the watch has started.</summary>
    private sealed record FeedPosition(string Feed, int Watch, KvResumeToken? Token, ulong? Revision);

    private sealed class WatchSegmentRecorder
    {
        private readonly JsonArray _events = [];
        private readonly int _watch;
        private ulong? _from;

        public WatchSegmentRecorder(FeedPosition start)
        {
            (_watch, _from) = (start.Watch, start.Revision);
            End = start;
        }

        public FeedPosition End { get; private set; }

        public bool HasBegun => End.Revision is not null;

        public void Add(KvWatchBatch batch)
        {
            _from ??= batch.Revision;
            foreach (var happened in batch.Events)
                _events.Add(
                    new JsonArray(happened.Revision, happened.KeyText,
                        happened.Kind == KvWatchEventKind.Delete ? null : happened.ValueText));
            End = End with { Token = batch.ResumeToken, Revision = batch.Revision };
        }

        public JsonObject ToJson() =>
            new() { ["watch"] = _watch, ["from"] = _from, ["through"] = End.Revision, ["events"] = _events };
    }
}
