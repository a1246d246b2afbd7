using KvStore.Protocol.Wire;

namespace KvStore.Client.Internal.Wire;

/// <summary>A kvstore.v1 OperationTrace before serialization.</summary>
internal readonly record struct OutgoingTrace(ulong Id, byte[] Parent, byte[] State)
{
    private const int TracesField = 2;

    public int Size =>
        WireSize.Field(Id) + WireSize.Delimited(Parent.Length) + WireSize.DelimitedUnlessEmpty(State.Length);

    public void Write(ref WireWriter to)
    {
        to.Begin(TracesField, Size);
        to.Field(1, Id);
        to.Bytes(2, Parent);
        to.BytesUnlessEmpty(3, State);
    }
}
