using KvStore.Node.Measures;
using KvStore.Protocol.V1;
using KvStore.Protocol.Wire;

namespace KvStore.Server.Telemetry;

/// <summary>Maps each kind of session operation to its metric name and its counters.</summary>
internal sealed class SessionCounts(OperationCounts counts, CallRecorder calls)
{
    private const int Kinds = (int)OperationKind.Load + 1;

    private static readonly string[] Names = [
        .. Enumerable.Range(0, Kinds).Select(kind => OperationTelemetry.NameOf(((OperationKind)kind).ToString()))];
    private readonly DurationHistogram?[] _durations = new DurationHistogram?[Kinds];

    public CallRecorder Calls => calls;

    public static string NameOf(OperationKind kind) => Names[(int)kind];

    public void Answered(OperationKind kind, TimeSpan duration, int times) =>
        (_durations[(int)kind] ??= counts.Of(NameOf(kind))).Add(duration, times);

    public void Failed(OperationKind kind, ErrorCode code) => counts.Failed(NameOf(kind), code);
}
