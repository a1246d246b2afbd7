using System.Diagnostics;

namespace KvStore.Linearizability.Search;

/// <summary>
/// Tracks the step and time limits of a check across all its searches, including those that explain a violation.
/// </summary>
internal sealed class CheckLimits(CheckOptions options, CancellationToken cancellation)
{
    private readonly long _started = Stopwatch.GetTimestamp();

    /// <summary>The number of state transitions tried so far.</summary>
    public long Steps { get; private set; }

    /// <summary>Returns the limit that has been reached, or null. Call it before each slice of search steps.</summary>
    /// <exception cref="OperationCanceledException">The check was cancelled.</exception>
    public UndecidedReason? Reached()
    {
        cancellation.ThrowIfCancellationRequested();
        if (Steps >= options.StepsMax) return UndecidedReason.Steps;
        return options.TimeMax is { } time && Stopwatch.GetElapsedTime(_started) >= time ? UndecidedReason.Time : null;
    }

    /// <summary>Returns the requested number of steps, capped at the number that the step limit still allows.</summary>
    public long Slice(long steps) => Math.Min(steps, options.StepsMax - Steps);

    public void Spend(long steps) => Steps += steps;
}
