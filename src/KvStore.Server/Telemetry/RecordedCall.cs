using KvStore.Node;
using KvStore.Node.Measures;

namespace KvStore.Server.Telemetry;

/// <summary>
/// Tracks a call that writes no keys. Disposing it records the call. Instances are pooled, so they must not be used
/// after disposal.
/// </summary>
internal sealed class RecordedCall : CallTrace, IDisposable
{
    [ThreadStatic]
    private static RecordedCall? _spare;

    private CallRecorder? _recorder;

    public ServedCall Call { get; private set; }

    /// <summary>The call's first key.</summary>
    public ReadOnlyMemory<byte> Key { get; private set; }

    /// <summary>The size of the keys and values that the call has returned.</summary>
    public long Bytes { get; set; }

    /// <summary>Set if the call's operations are sampled separately, or do not count.</summary>
    public bool SkipsSampling { get; set; }

    public NodeErrorCode? Error { get; set; }

    public static RecordedCall Rent(CallRecorder recorder, in ServedCall call, ReadOnlyMemory<byte> key)
    {
        var rented = _spare ?? new RecordedCall();
        _spare = null;
        (rented._recorder, rented.Call, rented.Origin, rented.Key) = (recorder, call, call.Origin, key);
        return rented;
    }

    public void Fail(Exception failure) => Error = failure switch
    {
        NodeException refused => refused.Error.Code,
        OperationCanceledException => NodeErrorCode.DeadlineExceeded,
        _ => NodeErrorCode.Internal,
    };

    public void Dispose()
    {
        _recorder!.Record(this);
        (_recorder, Call, Origin, Key, Stages) = (null, default, default, default, default);
        (Bytes, SkipsSampling, Error) = (0, false, null);
        _spare = this;
    }
}
