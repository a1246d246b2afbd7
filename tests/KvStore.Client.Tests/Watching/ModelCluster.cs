using System.Threading.Channels;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Protocol.V1;

namespace KvStore.Client.Tests.Watching;

/// <summary>
/// A model of a keyspace and its watch service. It answers a watch only when the test tells it to, so that the test
/// chooses the order of all updates. The keys are the letters of <see cref="Keys"/>.
/// </summary>
internal sealed class ModelCluster() : ChannelBase(Address)
{
    public const string Address = "localhost:1";
    public const string Keys = "abcdef";

    private readonly Lock _gate = new();
    private readonly List<Range> _ranges = [new(1, Keys)];
    private readonly List<Registration> _watches = [];
    /// <summary>The last range id that was assigned. It also serves as the revision of the cluster map.</summary>
    private ulong _lastId = 1;

    /// <summary>Every write. The writes of each key are in revision order.</summary>
    public List<(char Key, ulong Revision)> History { get; } = [];

    /// <summary>For each key, the revision at which a watch without a start revision began.</summary>
    public Dictionary<char, ulong> Starts { get; } = [];

    public int RangeCount => _ranges.Count;

    public int WatchCount => Locked(() => _watches.Count);

    /// <summary>Whether every key is covered by a watch that the client has requested.</summary>
    public bool IsCovered => Locked(() => Keys.All(key => _watches.Exists(watch => watch.Keys.Contains(key))));

    public bool HasUnansweredRequest => Locked(() => _watches.Exists(watch => watch.Position is null));

    public ulong RevisionOf(char key) => RangeOf(key).Revision;

    /// <summary>Writes the given keys in one revision, skipping those that lie outside the first key's range.</summary>
    public void Write(string keys)
    {
        var range = RangeOf(keys[0]);
        range.Revision++;
        History.AddRange(keys.Distinct().Where(range.Keys.Contains).Select(key => (key, range.Revision)));
    }

    /// <summary>Advances the key's range by a revision that has no event for the watch.</summary>
    public void Skip(char key) => RangeOf(key).Revision++;

    public void Split(char key)
    {
        var range = RangeOf(key);
        if (range.Keys.IndexOf(key) is var at and > 0) Replace([range], Part(range.Keys[..at]), Part(range.Keys[at..]));

        Range Part(string keys) => range with { Id = ++_lastId, Keys = keys, Epoch = range.Epoch + 1 };
    }

    public void Move(char key)
    {
        var range = RangeOf(key);
        Replace([range], range with { Epoch = range.Epoch + 1 });
    }

    /// <summary>Merges the key's range with the one before it, and discards their history.</summary>
    public void Merge(char key)
    {
        if (_ranges.IndexOf(RangeOf(key)) is not (> 0 and var at)) return;
        Range[] pair = [_ranges[at - 1], _ranges[at]];
        var revision = pair.Max(range => range.Revision);
        Replace(pair, new Range(++_lastId, pair[0].Keys + pair[1].Keys)
        {
            Epoch = pair.Max(range => range.Epoch) + 1, Revision = revision, Compacted = revision,
            Skips = [.. pair.Select(range => (range.Keys, range.Revision))],
        });
    }

    /// <summary>Picks a random watch that covers the key, if any exists, and sends its next update.</summary>
    public void Serve(char key, Random random)
    {
        lock (_gate)
            if (_watches.FindAll(watch => watch.Keys.Contains(key)) is { Count: > 0 } found)
                Serve(found[random.Next(found.Count)], revisionsMax: (ulong)random.Next(1, 4));
    }

    /// <summary>Sends the next update of every watch.</summary>
    public void ServeAll()
    {
        lock (_gate)
            foreach (var watch in _watches.ToArray()) Serve(watch, revisionsMax: int.MaxValue);
    }

    /// <summary>Fails the watches that cover the key with Unavailable, as a lagging replica does.</summary>
    public void Interrupt(char key)
    {
        lock (_gate)
            foreach (var watch in _watches.FindAll(watch => watch.Keys.Contains(key)))
                End(watch, ErrorCode.Unavailable);
    }

    public override CallInvoker CreateCallInvoker() => new Invoker(this);

    private void Serve(Registration watch, ulong revisionsMax)
    {
        var range = RangeOf(watch.Keys[0]);
        var isCurrent = (range.Id, range.Epoch) == (watch.Create.Route.RangeId, watch.Create.Route.Epoch);
        if (!isCurrent) End(watch, ErrorCode.EpochNotMatch);
        else if (watch.Position is not { } after) Establish(watch, range);
        else
        {
            watch.Position = Math.Min(range.Revision, after + revisionsMax);
            var events = History.Where(write => watch.Keys.Contains(write.Key) && write.Revision > after
                    && write.Revision <= watch.Position).OrderBy(write => write.Revision)
                .Select(write => new WatchEvent { Kv = new() { Key = Bytes(write.Key), ModRevision = write.Revision } })
                .ToList();
            watch.Send(events is [] ? new() { Bookmark = new() } : new() { Events = new() { Events = { events } } });
        }
    }

    private void Establish(Registration watch, Range range)
    {
        var after = watch.Create.FromRevision == 0 ? range.Revision : watch.Create.FromRevision - 1;
        if (after < range.Compacted
            && !range.Skips.Any(skip => skip.After <= after && watch.Keys.All(skip.Keys.Contains)))
        {
            End(watch, ErrorCode.Compacted);
            return;
        }
        if (watch.Create.FromRevision == 0)
            foreach (var key in watch.Keys) Starts[key] = after;
        watch.Position = Math.Max(after, range.Compacted);
        watch.Send(new() { Created = new() { BookmarkIntervalMs = 5000 } });
    }

    private void End(Registration watch, ErrorCode code)
    {
        _watches.Remove(watch);
        watch.Send(new() { Ended = new() { Error = new() { Code = code, Message = $"{code} for {watch.Keys}" } } });
    }

    private void Replace(Range[] before, params Range[] after)
    {
        lock (_gate)
        {
            var at = _ranges.IndexOf(before[0]);
            _ranges.RemoveRange(at, before.Length);
            _ranges.InsertRange(at, after);
            _lastId++;
        }
    }

    private ClusterMap Map() => Locked(() => new ClusterMap
    {
        ClusterId = "model", ClusterVersion = 9, Revision = _lastId,
        Nodes = { new NodeDescriptor { NodeId = 1, ClientAddress = Address } },
        Groups = { new GroupDescriptor { GroupId = 1, LeaderNode = 1, Term = 1 } },
        Ranges =
        {
            _ranges.Select(range => new RangeDescriptor
            {
                RangeId = range.Id, Epoch = range.Epoch, Keyspace = "default", Group = 1,
                Start = range.Keys[0] == Keys[0] ? ByteString.Empty : Bytes(range.Keys[0]),
                End = range.Keys[^1] == Keys[^1] ? ByteString.Empty : Bytes((char)(range.Keys[^1] + 1)),
            }),
        },
    });

    private Range RangeOf(char key) => _ranges.Find(range => range.Keys.Contains(key))!;

    private static ByteString Bytes(char key) => ByteString.CopyFrom((byte)key);

    private T Locked<T>(Func<T> read)
    {
        lock (_gate) return read();
    }

    private sealed record Range(ulong Id, string Keys)
    {
        public ulong Epoch { get; init; } = 1;
        public ulong Revision { get; set; } = 1;
        public ulong Compacted { get; init; }
        public (string Keys, ulong After)[] Skips { get; init; } = [];
    }

    private sealed class Registration(WatchCall call, WatchCreate create)
    {
        public WatchCall Call => call;
        public WatchCreate Create => create;
        public string Keys { get; } = string.Concat(ModelCluster.Keys.Where(key =>
            (create.Start.IsEmpty || key >= create.Start[0]) && (create.End.IsEmpty || key < create.End[0])));
        public ulong? Position { get; set; }

        public void Send(WatchUpdate update)
        {
            update.WatchId = create.WatchId;
            update.Header = new() { RangeId = create.Route.RangeId, Revision = Position ?? 0 };
            call.Responses.Writer.TryWrite(new WatchResponse { Updates = { update } });
        }
    }

    private sealed class WatchCall(ModelCluster cluster)
        : IClientStreamWriter<WatchRequest>, IAsyncStreamReader<WatchResponse>
    {
        public Channel<WatchResponse> Responses { get; } = Channel.CreateUnbounded<WatchResponse>();
        public WatchResponse Current { get; private set; } = new();
        public WriteOptions? WriteOptions { get; set; }

        public Task WriteAsync(WatchRequest message)
        {
            lock (cluster._gate)
            {
                if (message.Create is { } create) cluster._watches.Add(new Registration(this, create));
                else
                    cluster._watches.RemoveAll(
                        watch => watch.Call == this && watch.Create.WatchId == message.Cancel.WatchId);
            }
            return Task.CompletedTask;
        }

        public Task CompleteAsync() => Task.FromResult(Responses.Writer.TryComplete());

        public async Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            if (!await Responses.Reader.WaitToReadAsync(cancellationToken)) return false;
            Current = await Responses.Reader.ReadAsync(cancellationToken);
            return true;
        }
    }

    private sealed class Invoker(ModelCluster cluster) : CallInvoker
    {
        public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(
            Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request) =>
            new(Task.FromResult((TResponse)(object)cluster.Map()), Task.FromResult(Metadata.Empty),
                () => Status.DefaultSuccess, () => Metadata.Empty, () => { });

        public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
            Method<TRequest, TResponse> method, string? host, CallOptions options)
        {
            object call = new WatchCall(cluster);
            return new((IClientStreamWriter<TRequest>)call, (IAsyncStreamReader<TResponse>)call,
                Task.FromResult(Metadata.Empty), () => Status.DefaultSuccess, () => Metadata.Empty, () => { });
        }

        public override TResponse BlockingUnaryCall<TRequest, TResponse>(Method<TRequest, TResponse> method,
            string? host, CallOptions options, TRequest request) => throw new NotSupportedException();

        public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(
            Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request) =>
            throw new NotSupportedException();

        public override AsyncClientStreamingCall<TRequest, TResponse> AsyncClientStreamingCall<TRequest, TResponse>(
            Method<TRequest, TResponse> method, string? host, CallOptions options) => throw new NotSupportedException();
    }
}
