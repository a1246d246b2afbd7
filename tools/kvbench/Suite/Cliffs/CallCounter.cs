using System.Diagnostics.Metrics;

namespace KvStore.Bench.Suite.Cliffs;

/// <summary>Counts the calls of all clients in this process, as the SDK's metrics report them.</summary>
internal sealed class CallCounter : IDisposable
{
    private readonly MeterListener _listener = new();
    private long _calls;

    public CallCounter()
    {
        _listener.InstrumentPublished = (instrument, listener) =>
        {
            if (instrument is { Meter.Name: "KvStore.Client", Name: "db.client.operation.duration" })
                listener.EnableMeasurementEvents(instrument);
        };
        _listener.SetMeasurementEventCallback<double>((_, _, _, _) => Interlocked.Increment(ref _calls));
        _listener.Start();
    }

    /// <exception cref="BenchException">The SDK has reported no call.</exception>
    public long Calls => Interlocked.Read(ref _calls) is > 0 and var calls ? calls
        : throw new BenchException("The SDK's metrics reported no call, so the calls cannot be counted.");

    public void Dispose() => _listener.Dispose();
}
