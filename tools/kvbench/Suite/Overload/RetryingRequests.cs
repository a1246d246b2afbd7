using System.Diagnostics;
using System.Net.Sockets;

namespace KvStore.Bench.Suite.Overload;

/// <summary>
/// Retries with the default timeouts and backoff of the Python and TypeScript SDKs, but without their limit on the
/// calls in flight.
/// </summary>
internal sealed class RetryingRequests(IAttempts attempts) : IRequests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30), FirstAttemptTimeout = TimeSpan.FromSeconds(5);

    public int CallsPerRequest => attempts.CallsPerRequest;

    public async ValueTask RunAsync(int caller, CallCounts counts)
    {
        var (started, isGet) = (Stopwatch.GetTimestamp(), attempts.Shape.DrawsGet());
        var (left, unknown, attemptTimeout) = (CallsPerRequest, 0, FirstAttemptTimeout);
        for (var failures = 0; Remaining() is { Ticks: > 0 } remaining; failures++)
        {
            using var timeout = new CancellationTokenSource(remaining < attemptTimeout ? remaining : attemptTimeout);
            AttemptOutcome outcome;
            counts.AddAttempted(left);
            try
            {
                outcome = await attempts.SendAsync(caller, left, isGet, timeout.Token);
            }
            catch (Exception e) when (e is IOException or SocketException or OperationCanceledException)
            {
                outcome = new(Succeeded: 0, Unknown: left);
                if (timeout.IsCancellationRequested) attemptTimeout *= 2;
            }

            counts.AddSucceeded(outcome.Succeeded);
            left -= outcome.Succeeded;
            if (left == 0) return;

            counts.AddRefused(left - outcome.Unknown);
            unknown = Math.Min(left, unknown + outcome.Unknown);
            var pause = outcome.RetryAfter + Backoff(failures);
            if (pause >= Remaining()) break;
            await Task.Delay(pause);
        }
        counts.AddFailed(left, isGet ? 0 : unknown);

        TimeSpan Remaining() => Timeout - Stopwatch.GetElapsedTime(started);
    }

    public ValueTask DisposeAsync()
    {
        attempts.Dispose();
        return ValueTask.CompletedTask;
    }

    private static TimeSpan Backoff(int failures) =>
        TimeSpan.FromMilliseconds(Random.Shared.NextDouble() * Math.Min(10 << Math.Min(failures, 7), 1000));
}
