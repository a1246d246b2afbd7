namespace KvStore.Node.Measures;

/// <summary>
/// Records how long a read or a key reservation has waited. The node does not use this object after the call has
/// returned or thrown, so the caller can reuse it.
/// </summary>
internal class CallTrace
{
    public CallStages Stages;

    public CallOrigin Origin { get; set; }
}
