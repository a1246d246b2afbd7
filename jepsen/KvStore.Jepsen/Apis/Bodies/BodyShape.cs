namespace KvStore.Jepsen.Apis.Bodies;

/// <summary>A form of body that can have any size.</summary>
/// <param name="Build">Returns a body of almost the given size.</param>
internal sealed record BodyShape(string Name, Func<int, byte[]> Build)
{
    /// <summary>Returns the head, then as many items as fit into the size, and then the tail.</summary>
    public static byte[] Repeat(int bytes, ReadOnlySpan<byte> head, ReadOnlySpan<byte> item, ReadOnlySpan<byte> tail)
    {
        var body = new byte[bytes - (bytes - head.Length - tail.Length) % item.Length];
        head.CopyTo(body);
        for (var at = head.Length; at < body.Length - tail.Length; at += item.Length) item.CopyTo(body.AsSpan(at));
        tail.CopyTo(body.AsSpan(body.Length - tail.Length));
        return body;
    }
}
