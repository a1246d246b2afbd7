using System.Globalization;
using System.Text;

namespace KvStore.Jepsen.Apis.Bodies;

/// <summary>The JSON bodies that are the most expensive to parse.</summary>
internal static class JsonBodies
{
    /// <summary>Every API permits this depth, so a parser has to read all of the body.</summary>
    private const int PermittedDepth = 60;

    /// <summary>The size limit of a body in the HTTP API and in the gateway.</summary>
    public static int BytesMax(int valueBytesMax) => Math.Max(6 << 20, 2 * valueBytesMax);

    /// <param name="members">The members of the body. An empty name stands for the whole body.</param>
    public static BodyRoute Route(HttpPort port, HttpMethod method, string path, int bytesMax,
        IReadOnlyList<string> members, string contentType = HttpPort.Json) =>
        new($"{method} {path} as {contentType}", bytesMax, members, ShapesOf,
            body => port.SendAsync(port.Request(method, path, body, contentType)));

    public static IEnumerable<BodyShape> ShapesOf(string member)
    {
        var (open, close) = member == "" ? ("", "") : ($"{{\"{member}\":", "}");
        var nested = new string('[', PermittedDepth) + new string(']', PermittedDepth);
        return
        [
            Shape("many numbers", "[", "0,", "0]"),
            Shape("many objects", "[", "{},", "{}]"),
            Shape("many nested arrays", "[", $"{nested},", "0]"),
            Shape("endless nesting", "", "[", ""),
            // An escape makes the parser copy the string.
            Shape("a long string", "\"\\n", "A", "\""),
            new("many members", ManyMembers),
        ];

        BodyShape Shape(string name, string head, string item, string tail) => new(name, bytes => BodyShape.Repeat(
            bytes, Encoding.UTF8.GetBytes(open + head), Encoding.UTF8.GetBytes(item),
            Encoding.UTF8.GetBytes(tail + close)));
    }

    /// <summary>The names differ, so that a parser which refuses duplicates has to remember all of them.</summary>
    private static byte[] ManyMembers(int bytes)
    {
        const int lastMembersBytes = 32;
        var text = new StringBuilder("{", bytes);
        for (var i = 0; text.Length < bytes - lastMembersBytes; i++)
            text.Append(CultureInfo.InvariantCulture, $"\"{i}\":0,");
        return Encoding.UTF8.GetBytes(text.Append("\"\":0}").ToString());
    }
}
