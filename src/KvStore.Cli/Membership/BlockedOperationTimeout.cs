namespace KvStore.Cli.Membership;

/// <summary>Aborts a waiting command when the same obstacle has lasted too long.</summary>
/// <param name="command">The command to repeat, without the name of the program.</param>
/// <param name="resumeCommand">The command line that resumes waiting, or null if repeating the same command does
/// so.</param>
internal sealed class BlockedOperationTimeout(string command, TimeProvider time, string? resumeCommand = null)
{
    private Obstacle? _current;
    private long _since;

    /// <param name="obstacle">The result of the latest check. Null if the work can continue.</param>
    /// <exception cref="CommandException">The goal is unreachable without an operator.</exception>
    public void Observe(Obstacle? obstacle)
    {
        if (obstacle != _current) (_current, _since) = (obstacle, time.GetTimestamp());
        if (obstacle is not null && time.GetElapsedTime(_since) >= obstacle.TimeLimit)
            throw new CommandException(ExitCode.Unavailable, $"{command} cannot finish: {obstacle.Message}. The "
                + $"request stays in effect, and `{resumeCommand ?? $"kvctl {command}"}` resumes waiting for it.");
    }
}
