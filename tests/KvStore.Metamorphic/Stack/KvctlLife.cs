namespace KvStore.Metamorphic.Stack;

/// <summary>
/// Counts kvctl's steps and injects a failure right after a chosen step, before kvctl learns the outcome. A step is any
/// change to the backup storage or to a cluster. A failure anywhere else between two steps would leave the same state.
/// </summary>
internal sealed class KvctlLife
{
    private int _stepsLeft;
    private Exception? _failure;

    public BackupBug Bug { get; init; }

    /// <summary>
    /// Whether the failure has occurred. All further steps fail until <see cref="Revive"/> is called.
    /// </summary>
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
