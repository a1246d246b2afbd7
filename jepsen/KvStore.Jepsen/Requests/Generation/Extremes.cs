using System.Text;
using System.Text.Json.Nodes;

namespace KvStore.Jepsen.Requests.Generation;

/// <summary>Produces boundary values and malformed data.</summary>
internal static class Extremes
{
    private static readonly int[] Lengths = [1, 32, 64, 128, 256, 500, 512, 1024, 2048, 4096];
    private static readonly int[] LargeLengths = [16 << 10, 64 << 10, 64 << 10, 1 << 20, 1536 << 10, 4 << 20];
    private static readonly Int128[] Numbers =
    [
        0, 0, 100, 1000, 10_000, 50_000, 9_000_000_000, 9_000_000_000_000, DateTimeOffset.MaxValue.ToUnixTimeSeconds(),
        DateTimeOffset.MaxValue.ToUnixTimeMilliseconds(), long.MaxValue / TimeSpan.TicksPerMillisecond,
        long.MaxValue / 1_000_000, long.MinValue, int.MinValue, long.MaxValue - (1L << 56),
        .. new[] { 8, 16, 31, 32, 43, 53, 62, 63, 63, 64 }.Select(bits => Int128.One << bits),
    ];
    private static readonly byte[][] Fillers =
        [[0xff], [0xc3], .. "a,a,a,é,€,😀,/,%,\",\\,\n,\0, ,{,~,*,9".Split(',').Select(Encoding.UTF8.GetBytes)];
    private static readonly string[] Json =
    [
        "null", "true", "\"\"", "[]", "{}", "[null]", "[[]]", "-0", "1.5", "1e400", "-1", "18446744073709551616",
        "\"\\ud800\"", "\"\\u0000\"", """{"a":1,"a":2}""", """{"\udc00":1}""", """{"text":"\ud800"}""",
        """{"text":1,"n":1e400,"tags":[{}],"at":"9999-12-31T23:59:59-23:59"}""",
        .. new[] { 64, 65, 129 }.Select(depth => new string('[', depth) + new string(']', depth)),
    ];

    public static Int128 Number(Int128 ordinary, Random random) =>
        (random.Next(5) == 0 ? ordinary : random.Pick(Numbers)) + random.Next(-1, 2);

    public static int Count(Random random) => random.Pick([0, 0, 9, 17, 129, 1001]);

    public static byte[] Bytes(byte[] ordinary, Random random)
    {
        switch (random.Next(8))
        {
            case 0: return [];
            case 1: return Encoding.UTF8.GetBytes(random.Pick(Json));
            case 2 or 3: return Corrupt(ordinary, random);
        }
        var length = random.Pick(random.Next(25) == 0 ? LargeLengths : Lengths) + random.Next(-1, 2);
        var (bytes, filler) = (new byte[length], random.Pick(Fillers));
        var kept = random.Next(2) == 0 ? 0 : ordinary.Length;
        for (var i = 0; i < length; i++) bytes[i] = i < kept ? ordinary[i] : filler[(i - kept) % filler.Length];
        return bytes;
    }

    /// <summary>Truncates the bytes, or changes one of them.</summary>
    public static byte[] Corrupt(byte[] bytes, Random random)
    {
        if (bytes.Length == 0) return [(byte)random.Next(256)];
        var (at, copy) = (random.Next(bytes.Length), bytes.ToArray());
        copy[at] ^= (byte)(1 << random.Next(8));
        return random.Next(3) == 0 ? bytes[..at] : copy;
    }

    /// <summary>Replaces one value of a JSON text with one of another type, or corrupts the text.</summary>
    public static byte[] CorruptJson(byte[] text, Random random)
    {
        const string Marker = "(replaced)";
        if (random.Next(3) == 0) return Corrupt(text, random);
        var root = new JsonArray(JsonNode.Parse(text));
        random.Pick([.. DescendantsOf(root)]).ReplaceWith(Marker);
        return Encoding.UTF8.GetBytes(root.ToJsonString()[1..^1].Replace($"\"{Marker}\"", random.Pick(Json)));
    }

    private static IEnumerable<JsonNode> DescendantsOf(JsonNode node) =>
        (node is JsonObject members ? members.Select(member => member.Value) : node as JsonArray ?? [])
        .OfType<JsonNode>().SelectMany(child => DescendantsOf(child).Append(child));
}
