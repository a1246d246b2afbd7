using System.Runtime.ExceptionServices;

namespace KvStore.Storage.Tests.Interleaving;

/// <summary>
/// A writer that runs only during <see cref="Advance"/>. Its thread merely keeps its stack, and never runs at the same
/// time as the caller.
/// </summary>
internal sealed class PausedWriter : Participant, IDisposable
{
    private readonly object _turn = new();
    private readonly WordOrder _order;
    private readonly Thread _thread;
    private bool _isRunning;
    private int _storesLeft;
    private ExceptionDispatchInfo? _failure;

    public PausedWriter(Action write, WordOrder order)
    {
        _order = order;
        _thread = new Thread(() => Run(write)) { IsBackground = true };
        _thread.Start();
    }

    /// <summary>The number of stores that the writer has performed.</summary>
    public int Stores { get; private set; }

    public bool IsDone { get; private set; }

    /// <summary>Runs the writer until it has performed this many further stores, or has finished.</summary>
    public void Advance(int stores)
    {
        if (IsDone) return;

        _storesLeft = stores;
        SetRunning(true);
        WaitUntilRunningIs(false);
        _failure?.Throw();
    }

    /// <summary>Copies a struct one word at a time. Words that already have their value need no pause.</summary>
    public void StoreWords(Span<ulong> target, ReadOnlySpan<ulong> value)
    {
        for (var i = 0; i < target.Length; i++)
        {
            var word = _order == WordOrder.Ascending ? i : target.Length - 1 - i;
            if (target[word] == value[word]) continue;

            BeforeStore();
            target[word] = value[word];
        }
    }

    public override void BeforeStore()
    {
        if (_storesLeft == 0)
        {
            SetRunning(false);
            WaitUntilRunningIs(true);
        }

        _storesLeft--;
        Stores++;
    }

    public override void BeforeLoad() { }

    /// <summary>The lock is free, because no reader pauses while it holds one.</summary>
    public override void BeforeLock(Lock wanted) { }

    public override void Spin() => Assert.Fail("The writer waits for a reader.");

    public void Dispose()
    {
        _storesLeft = int.MaxValue;
        SetRunning(true);
        _thread.Join();
    }

    private void Run(Action write)
    {
        WaitUntilRunningIs(true);
        Current = this;
        try
        {
            write();
        }
        catch (Exception failure)
        {
            _failure = ExceptionDispatchInfo.Capture(failure);
        }

        IsDone = true;
        SetRunning(false);
    }

    private void SetRunning(bool value)
    {
        lock (_turn)
        {
            _isRunning = value;
            Monitor.Pulse(_turn);
        }
    }

    private void WaitUntilRunningIs(bool value)
    {
        lock (_turn)
            while (_isRunning != value) Monitor.Wait(_turn);
    }
}

/// <summary>The order in which the words of a struct become visible. Arm64 permits either.</summary>
internal enum WordOrder
{
    Ascending,
    Descending,
}
