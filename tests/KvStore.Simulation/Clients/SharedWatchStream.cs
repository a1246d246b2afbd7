using KvStore.Node;
using KvStore.Node.Watches;
using KvStore.Simulation.Checks;
using KvStore.Simulation.World;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Simulation.Clients;

/// <summary>
/// Runs several watches on one stream to a random node, and drives a <see cref="ProgressSequencer"/> as the server's
/// etcd watch stream does. The caller prepares one request at a time. <see cref="DeliverAsync"/> applies the prepared
/// requests and sends all responses. Each progress notification is passed to <c>WatchCheck</c> as a bookmark for every
/// confirmed watch, so that the check detects missing, late and early events.
/// </summary>
internal sealed class SharedWatchStream(SimulatedClient client, RangeDescriptor range, WatchCheck check)
{
    private static readonly TimeSpan TimeLimit = TimeSpan.FromSeconds(1);

    private readonly VirtualNode _node = client.Random.Pick(client.Run.Cluster.Nodes);
    private readonly ProgressSequencer _sequencer = new();
    private readonly Queue<Action> _steps = [];
    private readonly Queue<Member> _ready = [];
    private readonly List<Member> _confirmed = [];
    private readonly List<Watch> _opened = [];
    /// <summary>The process that serves the stream. It is null until the first request arrives.</summary>
    private NodeLife? _life;
    private bool _isClosed;
    /// <summary>The newest revision that was acknowledged before the pending progress request was sent.</summary>
    private Revision _required;

    public bool IsOpen => !_isClosed && _life is not { HasEnded: true } && !client.Run.IsHalted;

    public int Notifications { get; private set; }

    /// <summary>Starts a watch, or resumes it after the last revision that the client has received.</summary>
    public async Task CreateAsync(WatchLeg leg)
    {
        if (!IsOpen) return;
        var query = leg.First == 0 ? leg.Query : leg.Query with { From = new Revision(leg.Position + 1) };
        var (member, acknowledged) = (new Member(leg, _ready), Acknowledged());
        var reply = await CallAsync(async node =>
        {
            var watch = await node.Watches.OpenAsync(query, member, CancellationToken.None);
            if (_isClosed) watch.Cancel();
            else _opened.Add(watch);
            return watch;
        });
        if (reply.IsAnswered) _steps.Enqueue(() => Confirm(member, reply.Answer!, acknowledged));
        else if (reply.Error is { } error) Fail(leg, query.From?.Value ?? 0, error);
        else Close();
    }

    public void Cancel(WatchLeg leg) => _steps.Enqueue(() =>
    {
        leg.IsOver = true;
        if (_confirmed.Find(member => member.Leg == leg) is { } cancelled) Remove(cancelled);
    });

    public async Task RequestProgressAsync()
    {
        if (!IsOpen) return;
        var acknowledged = Acknowledged();
        var reply = await CallAsync(node => node.Reads.ReadRangeAsync(new RangeRoute(range.Id, range.Epoch),
            ReadConsistency.Follower, TimeSpan.Zero, 0, static (owned, _) => ValueTask.FromResult(owned.Store.Revision),
            CancellationToken.None).AsTask());
        if (!reply.IsAnswered)
        {
            Close();
            return;
        }
        _steps.Enqueue(() =>
        {
            _required = acknowledged;
            _sequencer.RequestProgress(reply.Answer);
        });
    }

    /// <summary>Runs until the stream is closed or its node dies.</summary>
    public async Task DeliverAsync()
    {
        while (IsOpen)
        {
            var hasWork = _ready.Count > 0 || !_sequencer.IsPending && _steps.Count > 0;
            if (_node.IsFrozen || !hasWork) await PauseAsync(TimeSpan.FromMilliseconds(20));
            else if (client.Random.Chance(10)) await PauseAsync(TimeSpan.FromMilliseconds(5));
            // Simulate a slow client, so that the queues of its watches fill up.
            else if (client.Random.ChanceIn(5)) await PauseAsync(TimeSpan.FromSeconds(1));
            else DeliverRound();
        }
    }

    public void Close()
    {
        _isClosed = true;
        if (_life is { HasEnded: false }) _opened.ForEach(watch => watch.Cancel());
        _opened.Clear();
    }

    private void DeliverRound()
    {
        if (!_sequencer.IsPending && _steps.TryDequeue(out var step)) step();
        for (var left = _ready.Count; left > 0 && IsOpen; left--) Deliver(_ready.Dequeue());
        if (IsOpen && _sequencer.TakeProgress() is { } progress) Notify(progress);
    }

    private void Confirm(Member member, Watch watch, Revision acknowledged)
    {
        member.Watch = watch;
        member.Sequenced = new SequencedWatch(watch.First, () => watch.TryTake(out var batch) ? batch : null,
            watch.RequestBookmark)
        {
            ChosenStart = watch.Query.From ?? default, WantsBookmarks = client.Random.Chance(50),
        };
        _confirmed.Add(member);
        _sequencer.Add(member.Sequenced, watch.NewestAtStart);
        check.Opened(member.Leg, watch.First.Value, acknowledged.Value);
        _ready.Enqueue(member);
    }

    private void Deliver(Member member)
    {
        if (!_confirmed.Contains(member) || _sequencer.Take(member.Sequenced!) is not { } batch) return;
        if (batch.Error is { } error)
        {
            Remove(member);
            Fail(member.Leg, member.Leg.Position + 1, error);
        }
        // Simulate a broken connection, which loses the response.
        else if (client.Random.ChanceIn(1)) Close();
        else
        {
            check.Told(member.Leg, batch);
            _ready.Enqueue(member);
        }
    }

    private void Notify(Revision progress)
    {
        Notifications++;
        client.Run.OperationAnswered();
        client.Run.Count("progress notifications");
        if (progress < _required)
            client.Run.Findings.Report(WatchCheck.Name,
                $"node {_node.Id} notified progress at {progress}, but {_required} was acknowledged before the request");
        foreach (var member in _confirmed)
        {
            check.Told(member.Leg, new WatchBatch(WatchBatchKind.Bookmark, [], progress));
            _ready.Enqueue(member);
        }
    }

    /// <summary>
    /// Handles the error of a watch. A compaction error ends only that watch, and any other error closes the whole
    /// stream.
    /// </summary>
    private void Fail(WatchLeg leg, ulong asked, NodeError error)
    {
        check.Refused(leg, asked, error);
        if (error.Code == NodeErrorCode.Compacted) leg.IsOver = true;
        else Close();
    }

    private void Remove(Member member)
    {
        member.Watch!.Cancel();
        _confirmed.Remove(member);
        _sequencer.Remove(member.Sequenced!);
    }

    private Revision Acknowledged() => client.Run.Freshness.Expect(range.Id, ReadConsistency.Follower, default);

    private Task PauseAsync(TimeSpan longest) =>
        client.Run.Cluster.DelayAsync(client.Random.Between(TimeSpan.FromMilliseconds(1), longest));

    private Task<Reply<T>> CallAsync<T>(Func<KvNode, Task<T>> call)
    {
        return client.Run.ClientNetwork.CallAsync<T>(_node, TimeLimit, Send);

        async void Send(VirtualNode node, Action<Reply<T>> answer)
        {
            // A stream does not survive a restart of its node.
            if ((_life ??= node.Life).HasEnded) return;
            try
            {
                answer(Reply<T>.Of(await call(node.Node)));
            }
            catch (NodeException refused)
            {
                answer(Reply<T>.Refused(refused.Error));
            }
            catch (LifeEndedException)
            {
                client.Run.Cluster.Trace.Line(() => $"client {client.Number}: node {node.Id} died during a call");
            }
        }
    }

    /// <summary>
    /// One watch of the stream. <c>Watch</c> and <c>Sequenced</c> are null until the node has confirmed the watch.
    /// </summary>
    private sealed class Member(WatchLeg leg, Queue<Member> ready) : IWatchSink
    {
        public WatchLeg Leg => leg;
        public Watch? Watch { get; set; }
        public SequencedWatch? Sequenced { get; set; }

        void IWatchSink.OnBatchAvailable(Watch watch) => ready.Enqueue(this);
    }
}
