namespace KvStore.Profile;

/// <summary>
/// One counter of an instrumented method, or one histogram of the types or methods seen at a call site, as the runtime
/// defines it.
/// </summary>
/// <param name="Kind">The kind of probe. Its lowest four bits give the type of the values.</param>
/// <param name="Offset">The offset in the method's IL.</param>
/// <param name="Other">Data that depends on the kind, such as the target of a counted branch.</param>
/// <param name="Values">Numbers as the runtime wrote them, or the names of types or methods.</param>
internal sealed record Probe(int Kind, int Offset, int Other, string[] Values)
{
    public ProbeValues Holds => (ProbeValues)(Kind & 0xF);
}
