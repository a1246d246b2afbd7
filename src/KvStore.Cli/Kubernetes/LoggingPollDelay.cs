namespace KvStore.Cli.Kubernetes;

/// <summary>Pauses between two checks of a condition, and logs the reason for waiting whenever it changes.</summary>
internal sealed class LoggingPollDelay(TextWriter log)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);

    private string? _reported;

    public Task PauseAsync(string reason, CancellationToken cancellationToken)
    {
        if (reason != _reported) log.WriteLine($"kvctl: waiting: {_reported = reason}");
        return Ambient.Delay(Interval, cancellationToken);
    }
}
