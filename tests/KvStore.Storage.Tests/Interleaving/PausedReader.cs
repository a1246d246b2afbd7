namespace KvStore.Storage.Tests.Interleaving;

/// <summary>One execution of a read, which is interrupted once between two of its loads or stores.</summary>
/// <param name="pauseAt">The number of steps before the pause. A reader that holds a lock pauses later.</param>
/// <param name="duringPause">Runs on the reader's stack.</param>
internal sealed class PausedReader(PausedWriter writer, int pauseAt, Action duringPause) : Participant
{
    /// <summary>A read with more steps is considered an endless loop.</summary>
    private const int StepsMax = 1_000_000;

    private Lock? _entered;
    private int _steps;

    public bool HasPaused { get; private set; }

    /// <summary>Whether a read that would wait for the writer is abandoned, so that the writer stays paused.</summary>
    public bool GivesUp { get; init; }

    /// <exception cref="InterleavingException">The read has failed.</exception>
    public void Run(Action read)
    {
        var (outer, firstStore) = (Current, writer.Stores);
        Current = this;
        try
        {
            read();
        }
        catch (OperationCanceledException) when (GivesUp)
        {
            return;
        }
        catch (Exception failure) when (failure is not InterleavingException)
        {
            var pause = HasPaused ? $"paused at its step {pauseAt}" : "did not pause";
            throw new InterleavingException(
                $"A read began after {firstStore} stores, {pause}, and failed after {writer.Stores} stores.", failure);
        }
        finally
        {
            Current = outer;
        }
    }

    public override void BeforeLoad()
    {
        if (++_steps > StepsMax) Assert.Fail("The read does not end.");
        if (HasPaused || _steps <= pauseAt || _entered is { IsHeldByCurrentThread: true }) return;

        HasPaused = true;
        duringPause();
    }

    public override void BeforeStore() => BeforeLoad();

    public override void BeforeLock(Lock wanted)
    {
        BeforeLoad();
        while (!wanted.TryEnter()) Spin();
        wanted.Exit();
        if (_entered is not { IsHeldByCurrentThread: true }) _entered = wanted;
    }

    /// <summary>The reader waits for the writer, which therefore performs its next store.</summary>
    public override void Spin()
    {
        Assert.False(writer.IsDone, "The read waits for a writer that has finished.");
        if (GivesUp) throw new OperationCanceledException();

        writer.Advance(1);
    }
}

/// <summary>Names the schedule under which a read has failed.</summary>
internal sealed class InterleavingException(string message, Exception cause) : Exception(message, cause);
