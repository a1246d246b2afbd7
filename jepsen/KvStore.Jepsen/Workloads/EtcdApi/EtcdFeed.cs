using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Etcd.V3;
using KvStore.Jepsen.Recording;

namespace KvStore.Jepsen.Workloads.EtcdApi;

/// <summary>Writes and watches the keys of one prefix, and records both for <see cref="WatchHistory"/>.</summary>
/// <param name="start">A revision of the keyspace before the first write.</param>
internal sealed class EtcdFeed(long start)
{
    public const string Prefix = "feed/";
    private const string PrefixEnd = "feed0";
    private const int Keys = 6;
    private static readonly TimeSpan FinalTimeout = TimeSpan.FromSeconds(30);

    private readonly ConcurrentDictionary<RecordingClient, Cursor> _cursors = new();
    private int _values;
    private int _watches;

    public Task<bool> WriteAsync(RecordingClient actor, EtcdConnection etcd)
    {
        var key = $"{Prefix}{actor.Random.Next(Keys)}";
        if (actor.Random.Next(5) > 0) return PutAsync(actor, etcd, key, _ => { });
        return actor.WriteAsync(Prefix, WatchHistory.Delete, key, async _ =>
        {
            var request = new DeleteRangeRequest { Key = ByteString.CopyFromUtf8(key) };
            var response = await etcd.Kv.DeleteRangeAsync(request, EtcdConnection.Limited());
            return response.Deleted > 0 ? (JsonNode)response.Header.Revision : null;
        });
    }

    /// <summary>
    /// Resumes the client's watch for up to two seconds, or sometimes starts a new watch at the current revision.
    /// </summary>
    public Task<bool> WatchAsync(RecordingClient actor, EtcdConnection etcd)
    {
        if (!_cursors.TryGetValue(actor, out var cursor) || actor.Random.Next(8) == 0)
            _cursors[actor] = cursor = new Cursor(Interlocked.Increment(ref _watches));
        var duration = TimeSpan.FromMilliseconds(actor.Random.Next(200, 2000));
        return actor.ReadAsync(Prefix, WatchHistory.Watch, _ => FollowAsync(etcd, cursor, duration, null));
    }

    /// <summary>Writes a last key and records the whole history up to that write.</summary>
    public async Task<bool> ReadWholeAsync(RecordingClient actor, EtcdConnection etcd)
    {
        long last = 0;
        if (!await PutAsync(actor, etcd, Prefix + "end", revision => last = revision))
            return false;
        return await actor.ReadAsync(Prefix, WatchHistory.Whole,
            _ => FollowAsync(etcd, new Cursor(0) { Revision = start }, FinalTimeout, last));
    }

    private Task<bool> PutAsync(RecordingClient actor, EtcdConnection etcd, string key, Action<long> acknowledged)
    {
        var value = $"v{Interlocked.Increment(ref _values)}";
        var request = new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8(value) };
        return actor.WriteAsync(Prefix, WatchHistory.Put, new JsonArray(key, value), async _ =>
        {
            var revision = (await etcd.Kv.PutAsync(request, EtcdConnection.Limited())).Header.Revision;
            acknowledged(revision);
            return revision;
        });
    }

    /// <summary>
    /// Reads one watch stream until it reaches the revision <paramref name="goal"/>. If the goal is null, it reads
    /// until the stream fails or the duration has elapsed, and requests a progress notification after every few events.
    /// </summary>
    private static async Task<JsonNode?> FollowAsync(EtcdConnection etcd, Cursor cursor, TimeSpan duration, long? goal)
    {
        var (from, events, isCreated) = (cursor.Revision, new JsonArray(), false);
        using var call = etcd.Watches.Watch(deadline: DateTime.UtcNow + duration);
        try
        {
            await SendAsync(call.RequestStream, new WatchRequest
            {
                CreateRequest = new WatchCreateRequest
                {
                    Key = ByteString.CopyFromUtf8(Prefix), RangeEnd = ByteString.CopyFromUtf8(PrefixEnd),
                    StartRevision = from + 1 ?? 0,
                },
            });
            while (goal is null || cursor.Revision < goal)
            {
                var response = await NextAsync(call.ResponseStream);
                if (response.Created) (from, isCreated) = (cursor.Revision ??= response.Header.Revision, true);
                else cursor.Revision = response.Events.LastOrDefault()?.Kv.ModRevision ?? response.Header.Revision;
                foreach (var change in response.Events)
                    events.Add(new JsonArray(change.Kv.ModRevision, change.Kv.Key.ToStringUtf8(),
                        change.Type == Event.Types.EventType.Delete ? null : change.Kv.Value.ToStringUtf8()));
                if (goal is null && response.Events.Count > 0 && events.Count % 3 == 0)
                    await SendAsync(call.RequestStream, new WatchRequest { ProgressRequest = new() });
            }
        }
        catch (RpcException) when (isCreated && goal is null)
        {
            // The events that arrived before the deadline or the failure are recorded, and the next stream resumes
            // after them.
            return Segment();
        }
        return Segment();

        JsonObject Segment() =>
            new() { ["watch"] = cursor.Watch, ["from"] = from, ["through"] = cursor.Revision, ["events"] = events };
    }

    /// <summary>Sends a request. gRPC does not translate a connection failure that happens during the write.</summary>
    internal static async Task SendAsync<T>(IAsyncStreamWriter<T> requests, T request)
    {
        try
        {
            await requests.WriteAsync(request);
        }
        catch (IOException e)
        {
            throw new RpcException(new Status(StatusCode.Unavailable, e.Message, e));
        }
    }

    /// <summary>
    /// Returns the next response, and throws if the node has cancelled the watch or closed the stream. etcd clients
    /// treat both as final, so no fault may cause either.
    /// </summary>
    private static async Task<WatchResponse> NextAsync(IAsyncStreamReader<WatchResponse> responses)
    {
        if (!await responses.MoveNext(CancellationToken.None))
            throw new InvalidOperationException("a node closed a watch stream without an error");
        return responses.Current.Canceled
            ? throw new InvalidOperationException($"a node canceled a watch: {responses.Current}") : responses.Current;
    }

    private sealed class Cursor(int watch)
    {
        public int Watch => watch;

        /// <summary>
        /// The revision up to which the client has received all events, or null until the node has confirmed the watch.
        /// </summary>
        public long? Revision { get; set; }
    }
}
