namespace KvStore.Jepsen.Requests;

/// <summary>The part of a response that has arrived.</summary>
/// <param name="Status">The HTTP status, or 0 if none arrived.</param>
/// <param name="Headers">The headers and the trailers.</param>
/// <param name="IsComplete">False if the caller or the node has reset the stream.</param>
/// <param name="Fault">Describes a broken stream or a missed deadline.</param>
internal sealed record Response(Request Request, int Status, Dictionary<string, string> Headers, byte[] Body,
    bool IsComplete, string? Fault);
