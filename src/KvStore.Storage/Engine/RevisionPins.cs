namespace KvStore.Storage.Engine;

/// <summary>
/// Tracks the revisions that the open snapshots of one range still read. The owner of a pin must release it within 60
/// s, except for a Raft snapshot, which stays pinned for as long as the follower needs. One briefly held lock makes
/// taking a pin and choosing how much history to drop mutually exclusive.
/// </summary>
internal sealed class RevisionPins
{
    private readonly Lock _lock = new();
    private readonly HashSet<Pin> _pins = [];
    /// <summary>
    /// Incremented whenever a pin is released or moved, which tells the apply thread that more history may be
    /// droppable.
    /// </summary>
    private int _ended;

    public int Ended => Volatile.Read(ref _ended);

    /// <param name="choose">Returns the lowest revision to keep. It runs under the lock.</param>
    public Pin Take(Func<Revision> choose)
    {
        lock (_lock)
        {
            var pin = new Pin(this, choose());
            _pins.Add(pin);
            return pin;
        }
    }

    /// <summary>
    /// Creates a second pin at the same revision, even if that revision is already compacted for new readers. Returns
    /// null if the pin has been released.
    /// </summary>
    public Pin? Fork(Pin pin)
    {
        lock (_lock)
        {
            if (!_pins.Contains(pin)) return null;
            var fork = new Pin(this, pin.Revision);
            _pins.Add(fork);
            return fork;
        }
    }

    public void Move(Pin pin, Revision revision)
    {
        lock (_lock)
        {
            if (!_pins.Contains(pin) || pin.Revision == revision) return;
            pin.Revision = revision;
            Volatile.Write(ref _ended, _ended + 1);
        }
    }

    /// <summary>
    /// Returns the minimum of the limit and all pinned revisions. <paramref name="announce"/> runs under the lock.
    /// </summary>
    public Revision Limit(Revision limit, Action announce)
    {
        lock (_lock)
        {
            announce();
            foreach (var pin in _pins) if (pin.Revision < limit) limit = pin.Revision;
            return limit;
        }
    }

    public void EndAll()
    {
        lock (_lock)
        {
            if (_pins.Count == 0) return;
            foreach (var pin in _pins) pin.MarkEnded();
            _pins.Clear();
            Volatile.Write(ref _ended, _ended + 1);
        }
    }

    public void Release(Pin pin)
    {
        lock (_lock)
        {
            if (!_pins.Remove(pin)) return;
            pin.MarkEnded();
            Volatile.Write(ref _ended, _ended + 1);
        }
    }
}

/// <summary>Prevents the history that one snapshot reads from being dropped.</summary>
internal sealed class Pin(RevisionPins pins, Revision revision)
{
    private bool _hasEnded;

    /// <summary>
    /// The pinned revision. It only increases, and changes only under the lock of its <see cref="RevisionPins"/>.
    /// </summary>
    public Revision Revision { get; set; } = revision;
    public bool HasEnded => Volatile.Read(ref _hasEnded);
    public void MarkEnded() => Volatile.Write(ref _hasEnded, true);
    public void Release() => pins.Release(this);
    public void MoveTo(Revision revision) => pins.Move(this, revision);
    public Pin? Fork() => pins.Fork(this);
}
