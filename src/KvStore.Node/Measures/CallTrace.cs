namespace KvStore.Node.Measures;

/// <summary>
/// Collects the waits of a read or a reservation. The node does not use it after the call has returned or thrown, so
/// the caller can reuse it.
/// </summary>
internal class CallTrace
{
    public CallStages Stages;

    public CallOrigin Origin { get; set; }
}
