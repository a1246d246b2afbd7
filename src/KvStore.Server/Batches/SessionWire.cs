using System.Diagnostics.CodeAnalysis;

namespace KvStore.Server.Batches;

internal static class SessionWire
{
    /// <exception cref="InvalidDataException">The request is not well-formed protobuf, which closes the
    /// stream.</exception>
    public static void Require([DoesNotReturnIf(false)] bool wellFormed)
    {
        if (!wellFormed) throw new InvalidDataException("the request is not well-formed protobuf");
    }
}
