namespace KvStore.Protocol.Liveness;

/// <summary>
/// Finds the connections to one address that a load balancer has dropped without closing them. TCP cannot detect this
/// while the load balancer acknowledges the data. Thread-safe.
/// </summary>
/// <remarks>
/// An unanswered ping or handshake makes the monitor open a new connection, the witness. The old connection is reset
/// only if the witness gets a response and the silence still continues. A busy or frozen node answers neither, and so
/// keeps its connections. Time is counted in ticks, so a pause of this process counts as one tick.
/// </remarks>
/// <param name="askWitness">Returns whether a request on a new connection has received any response.</param>
/// <param name="time">Creates the timer.</param>
internal sealed class SilenceMonitor(Func<CancellationToken, Task<bool>> askWitness, TimeProvider time)
{
    public static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(500);

    /// <summary>How long a reply may take before the connection is suspect, and again after the witness.</summary>
    private const int ReplyTicks = 3;
    /// <summary>On a slow link, a ping waits behind the data before it. Each such amount adds one tick.</summary>
    private const int UploadBytesPerTick = 128 << 10;
    private const int WitnessTicksMin = 6, WitnessTicksMax = 48, PatienceMax = 16, PatienceKeptTicks = 240;

    private readonly Lock _gate = new();
    private readonly List<Connection> _connections = [];
    private ITimer? _timer;
    private long _ticks, _witnessDue, _patienceEnds;
    /// <summary>Doubles with each unanswered witness, because its handshake is work for an overloaded node.</summary>
    private int _witnessTicks = WitnessTicksMin;
    /// <summary>
    /// Multiplies the wait after the witness for a connection with a large upload, and doubles when such a connection
    /// is reset. An upload on a very slow link would otherwise be interrupted again and again.
    /// </summary>
    private int _patience = 1;
    private CancellationTokenSource? _witness;
    private volatile bool _hasSuspects;

    /// <summary>Monitors a connection until it is closed.</summary>
    /// <param name="stream">The connection.</param>
    /// <param name="owner">The handler that sends calls on it.</param>
    public void Add(MonitoredStream stream, object owner)
    {
        lock (_gate)
        {
            _connections.Add(new Connection(stream, owner));
            if (_timer is not null) return;
            using (ExecutionContext.SuppressFlow())
                _timer = time.CreateTimer(_ => Tick(), null, TickInterval, Timeout.InfiniteTimeSpan);
        }
    }

    /// <summary>Whether new calls should avoid the handler, because its connection has stopped answering.</summary>
    /// <param name="owner">The handler.</param>
    /// <param name="isAfterTimeout">Whether the call repeats one that timed out. Any silence is then enough.</param>
    public bool IsSuspect(object owner, bool isAfterTimeout) =>
        (_hasSuspects || isAfterTimeout) && HasSuspect(owner, isAfterTimeout);

    private bool HasSuspect(object owner, bool isAfterTimeout)
    {
        // A connection that has never replied is not avoided. Otherwise each client would open several connections to
        // a node that is behind with its handshakes.
        lock (_gate)
            return _connections.Exists(each => each.Owner == owner && each.Stream is { IsClosed: false, Reads: > 1 }
                && each.Reads == each.Stream.Reads && (isAfterTimeout ? each.IsQuiet : each.IsSuspect));
    }

    private void Tick()
    {
        List<Connection> dropped;
        CancellationTokenSource? abandoned = null, witness = null;
        lock (_gate)
        {
            if (++_ticks >= _patienceEnds) _patience = 1;
            _connections.RemoveAll(static each => each.Stream.IsClosed);
            foreach (var connection in _connections) connection.Tick();
            _hasSuspects = _connections.Exists(static each => each.IsSuspect);
            dropped = _connections.FindAll(each => each.TicksSinceWitness >= (each.IsUploading ? _patience : 1)
                * (ReplyTicks + (each.Stream.UnansweredBytes / UploadBytesPerTick)));
            if (dropped.Exists(static each => each.IsUploading))
                (_patience, _patienceEnds) = (Math.Min(2 * _patience, PatienceMax), _ticks + PatienceKeptTicks);
            if (!_connections.Exists(static each => each is { IsSuspect: true, TicksSinceWitness: null }))
            {
                (abandoned, _witness, _witnessDue, _witnessTicks) = (_witness, null, 0, WitnessTicksMin);
            }
            else if (_ticks >= _witnessDue)
            {
                if (_witness is not null) _witnessTicks = Math.Min(2 * _witnessTicks, WitnessTicksMax);
                (abandoned, _witnessDue) = (_witness, _ticks + _witnessTicks);
                witness = _witness = new CancellationTokenSource();
            }
            if (_connections.Count > 0)
            {
                _timer!.Change(TickInterval, Timeout.InfiniteTimeSpan);
            }
            else
            {
                _timer!.Dispose();
                _timer = null;
            }
        }
        // These calls run the continuations of requests, so they must not hold the lock.
        foreach (var connection in dropped) connection.Stream.Abort();
        abandoned?.Cancel();
        if (witness is not null) _ = AskAsync(witness);
    }

    /// <param name="witness">Needs no disposal, because it has no timer.</param>
    private async Task AskAsync(CancellationTokenSource witness)
    {
        var isAnswered = await askWitness(witness.Token).ConfigureAwait(false);
        lock (_gate)
        {
            if (_witness != witness) return;
            (_witness, _witnessDue) = (null, _ticks + ReplyTicks);
            if (!isAnswered) return;
            foreach (var connection in _connections)
                if (connection.IsSuspect) connection.TicksSinceWitness ??= 0;
        }
    }

    /// <summary>What the ticks have seen of one connection. The monitor's lock guards it.</summary>
    private sealed class Connection(MonitoredStream stream, object owner)
    {
        private int _unansweredTicks;
        /// <summary>The bytes sent, of which an eighth is forgotten in each tick without an overdue reply.</summary>
        private long _recentBytes;
        private long _sentBytes;

        public MonitoredStream Stream => stream;

        public object Owner => owner;

        public int Reads { get; private set; }

        /// <summary>Whether nothing arrived between the last two ticks.</summary>
        public bool IsQuiet { get; private set; }

        public bool IsSuspect => _unansweredTicks >= ReplyTicks;

        public bool IsUploading => _recentBytes >= ReplyTicks * UploadBytesPerTick;

        /// <summary>Null unless a witness was answered during the current silence.</summary>
        public int? TicksSinceWitness { get; set; }

        public void Tick()
        {
            var reads = stream.Reads;
            (IsQuiet, Reads) = (reads == Reads && !stream.HasUnreadBytes, reads);
            if (IsQuiet && stream.AwaitsReply)
                (_unansweredTicks, TicksSinceWitness) = (_unansweredTicks + 1, TicksSinceWitness + 1);
            else (_unansweredTicks, TicksSinceWitness) = (0, null);
            if (_unansweredTicks == 0) _recentBytes -= _recentBytes / 8;
            var sent = stream.SentBytes;
            (_recentBytes, _sentBytes) = (_recentBytes + sent - _sentBytes, sent);
        }
    }
}
