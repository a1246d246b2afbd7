namespace KvStore.Raft.Replication;

/// <summary>
/// The send times of a leader's recent heartbeat rounds. The history is bounded, and a response to a round that has
/// been discarded does not extend the leader lease.
/// </summary>
internal sealed class HeartbeatSendTimes
{
    private const int RoundsMax = 4096;

    /// <summary>
    /// The send times, indexed by the round number modulo the array's length, which is a power of two. Round numbers
    /// have no gaps.
    /// </summary>
    private MonotonicTime[] _ring = new MonotonicTime[8];

    /// <summary>
    /// The oldest round that is stored. The history is empty if it is greater than <see cref="Newest"/>.
    /// </summary>
    private ulong _oldest = 1;

    public ulong Newest { get; private set; }

    public void Add(ulong round, MonotonicTime now, TimeSpan keepFor)
    {
        if (_oldest > Newest) _oldest = round;
        else Invariant.That(round == Newest + 1, "every round has a fresh number");
        Newest = round;
        while (_oldest < round && (round - _oldest >= RoundsMax || At(_oldest) + keepFor < now)) _oldest++;
        if (round - _oldest >= (ulong)_ring.Length) Grow();
        At(round) = now;
    }

    /// <summary>Returns a round's send time, or null if the round was discarded or belongs to another term.</summary>
    public MonotonicTime? SentAt(ulong round) => round < _oldest || round > Newest ? null : At(round);

    private ref MonotonicTime At(ulong round) => ref _ring[(int)(round & (ulong)(_ring.Length - 1))];

    private void Grow()
    {
        var larger = new MonotonicTime[_ring.Length * 2];
        for (var round = _oldest; round < Newest;
             round++)
            larger[(int)(round & (ulong)(larger.Length - 1))] = At(round);
        _ring = larger;
    }
}
