using System.Collections.Concurrent;
using KvStore.Client;

namespace KvStore.Jepsen.Workloads.Serializability;

/// <summary>Records calls with their times and outcomes. Thread-safe.</summary>
/// <param name="now">A monotonic clock that all clients share.</param>
internal sealed class GeneratedHistory(Func<long> now)
{
    /// <summary>
    /// The timeout of writes. It outlasts the faults, so that the SDK learns nearly every outcome, because each unknown
    /// one can double the search for a serial order.
    /// </summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    private readonly ConcurrentQueue<GeneratedCall> _calls = new();

    public IEnumerable<GeneratedCall> Calls => _calls;

    /// <summary>Whether the load has ended, so that no rival or dropped index can excuse a failed call.</summary>
    public bool IsQuiet { get; set; }

    /// <summary>Whether a fault or an overload explains the error.</summary>
    public static bool IsOutage(KvException error) =>
        error is { IsTransient: true } or { OutcomeUnknown: true } or KvSessionExpiredException;

    /// <summary>Runs an action that fills in the steps and results of a call.</summary>
    /// <exception cref="KvException">The call has failed, and the model cannot judge that error.</exception>
    public async Task RecordAsync(Func<GeneratedCall, Task> run)
    {
        var call = new GeneratedCall { Began = now() };
        try
        {
            await run(call);
        }
        catch (KvException e) when (e.OutcomeUnknown)
        {
            call.IsUnknown = true;
            _calls.Enqueue(call);
            throw;
        }
        catch (KvException e) when (!IsQuiet && IsCausedByRival(e))
        {
            // The call has had no effect, and its reads were never valid.
            return;
        }
        catch (KvException e) when (!IsOutage(e))
        {
            call.Refusal = e switch
            {
                KvFencedException => GeneratedCall.Fenced,
                KvLeaseNotFoundException => GeneratedCall.LeaseNotFound,
                { Reason: KvErrorReason.None } => e.Message,
                _ => e.Reason.ToString(),
            };
        }

        call.Ended = now();
        _calls.Enqueue(call);
    }

    private static bool IsCausedByRival(KvException error) => error is KvConflictException or KvCompactedException
        or { Reason: KvErrorReason.IndexNotFound or KvErrorReason.IndexNotReady };
}
