namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>
/// Lets kvctl fail right after its n-th step, before it hears how that went. A step is whatever changes the storage or
/// a cluster: between two of them, one end is as good as another.
/// </summary>
internal sealed class KvctlLife
{
    private int _stepsLeft;
    private Exception? _failure;

    public BackupBug Bug { get; init; }

    /// <summary>It does nothing more until <see cref="Revive"/>.</summary>
    public bool HasFailed { get; private set; }

    /// <summary>The number of completed steps.</summary>
    public int Steps { get; private set; }

    public void FailAfter(int steps, Exception failure) => (_stepsLeft, _failure) = (steps, failure);

    public void Revive() => (_stepsLeft, HasFailed) = (0, false);

    public T Step<T>(Func<T> step)
    {
        if (HasFailed) throw _failure!;
        var result = step();
        Steps++;
        HasFailed = --_stepsLeft == 0;
        return HasFailed ? throw _failure! : result;
    }
}
