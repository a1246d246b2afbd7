using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Engine.Pages;

/// <summary>
/// The pages that one store writes. A page is written for later, and beside it a sync of the log takes several times as
/// long: so some wait, in memory that they would fill anyway, for the end of a burst of writes
/// (docs/internals/decisions/record-store.md). Who closes the store takes their memory away, and FASTER does not know
/// of those that are being written. With the log's zeros, which wait likewise, that is worth 8 to 30 % of the puts.
/// </summary>
internal sealed class StorePages
{
    /// <summary>With more pages than this beyond the held ones, appends would soon wait for memory.</summary>
    private const int PacedPagesMax = 3;

    private readonly PageWrites _node;
    private readonly object _lock = new();
    /// <summary>In order. Guarded by _lock, as all below.</summary>
    private readonly Queue<Action> _held = [];
    /// <summary>
    /// Pages that were added and are not done with, held ones among them. _lock is pulsed when there are fewer.
    /// </summary>
    private int _underWay;
    private long _finished;
    private int _heldMax;
    private long _highestAddress;
    private bool _isHurrying;
    private bool _isStopped;
    /// <summary>The threads in <see cref="WaitForEarlierPages"/>.</summary>
    private int _waiters;
    private bool _isUrgent;

    /// <param name="node">Writes one page of the node after the other.</param>
    /// <param name="heldMax">So many pages may wait: FASTER blocks every append once its memory is full of pages that
    /// are not written.</param>
    public StorePages(PageWrites node, int heldMax)
    {
        (_node, _heldMax) = (node, heldMax);
        node.Quiet += WriteHeld;
    }

    public PagePace Pace => _node.Pace;

    /// <summary>Pages that are not on the disk yet.</summary>
    public int UnderWay
    {
        get { lock (_lock) return _underWay; }
    }

    /// <summary>Someone waits for the pages that are there or will come: none is held back.</summary>
    public bool IsHurrying
    {
        set
        {
            lock (_lock)
            {
                _isHurrying = value;
                if (value) Release(0);
            }
        }
    }

    /// <summary>Changes how many pages may wait, and starts writing those beyond that number.</summary>
    public void HoldAtMost(int pages)
    {
        lock (_lock) Release(_heldMax = pages);
    }

    /// <summary>
    /// Runs <paramref name="write"/> after the pages before it, or <paramref name="refuse"/> if the store is closing by
    /// then. Neither lets an exception out.
    /// </summary>
    /// <param name="address">Where the write begins in the log.</param>
    /// <param name="mayWait">False: neither this page nor those before it are held back.</param>
    public void Add(long address, Action write, Action refuse, bool mayWait)
    {
        lock (_lock)
        {
            _underWay++;
            _held.Enqueue(() => Run(write, refuse));
            // The rest of a page that a checkpoint has split can arrive after later pages. Holding it back would keep
            // all of them in memory, and the log could fill up before more pages push it out.
            _highestAddress = Math.Max(_highestAddress, address);
            Release(mayWait && !_isHurrying && address == _highestAddress ? _heldMax : 0);
        }
    }

    /// <summary>
    /// Refuses what waits, which no checkpoint needs, and what will come, and returns when none is being written.
    /// </summary>
    public void Stop()
    {
        _node.Quiet -= WriteHeld;
        lock (_lock)
        {
            _isStopped = true;
            _isHurrying = true;
            Release(0);
            while (_underWay > 0) Monitor.Wait(_lock);
        }
    }

    /// <summary>Returns when at most this many pages are under way, and holds back no more than that.</summary>
    public void WaitUntilUnderWay(int max)
    {
        using var wait = DiskWait.Begin();
        lock (_lock)
        {
            Release(max);
            while (_underWay > max) Monitor.Wait(_lock);
        }
    }

    /// <summary>
    /// Returns when the pages that are under way now have been written, except for the newest. Later pages do not
    /// prolong the wait, so other writers cannot starve the caller.
    /// </summary>
    public void WaitForEarlierPages()
    {
        lock (_lock)
        {
            var wanted = _finished + _underWay - 1;
            _waiters++;
            Release(0);
            while (_finished < wanted) Monitor.Wait(_lock);
            _waiters--;
            UpdateUrgency();
        }
    }

    private void WriteHeld()
    {
        lock (_lock) Release(0);
    }

    /// <summary>Under the lock.</summary>
    private void Release(int left)
    {
        UpdateUrgency();
        while (_held.Count > left) _node.Add(_held.Dequeue());
    }

    /// <summary>Under the lock. A store that has no memory for held pages has none for paced pages either.</summary>
    private void UpdateUrgency()
    {
        var isUrgent = _underWay > (_heldMax == 0 || _isStopped || _waiters > 0 ? 0 : _heldMax + PacedPagesMax);
        if (isUrgent == _isUrgent) return;
        _isUrgent = isUrgent;
        if (isUrgent) Pace.BeginUrgency();
        else Pace.EndUrgency();
    }

    private void Run(Action write, Action refuse)
    {
        bool isStopped;
        lock (_lock) isStopped = _isStopped;
        (isStopped ? refuse : write)();
        lock (_lock)
        {
            _underWay--;
            _finished++;
            UpdateUrgency();
            Monitor.PulseAll(_lock);
        }
    }
}
