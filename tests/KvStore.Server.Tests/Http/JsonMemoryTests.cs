using System.Text;
using KvStore.Etcd.Json;
using KvStore.Etcd.V3;
using KvStore.Node;
using KvStore.Server.Http;
using KvStore.Server.Http.Json;
using KvStore.Server.Memory;
using KvStore.Server.Time;

namespace KvStore.Server.Tests.Http;

/// <summary>
/// Tests that parsing a JSON request allocates no more memory than the node has reserved for the request, whatever the
/// structure of the JSON.
/// </summary>
public sealed class JsonMemoryTests
{
    private const int Count = 500_000;

    public static TheoryData<string> Shapes => ["0,", "[],", "{},", "\"\",", "[[[[[[[[]]]]]]]],"];

    [Theory]
    [MemberData(nameof(Shapes))]
    public void Tiny_tokens_are_not_indexed(string token)
    {
        var body = Encoding.UTF8.GetBytes($$"""{"mergePatch":[{{Repeat(token, Count)}}0]}""");
        AssertAllocates(0, body, () => JsonInput.Parse(body, new(CallMemory.None.Request), UpdateJson.Read));
        AssertAllocates(1, body, () => JsonToProtobuf.Parse(body, default, PutRequest.Descriptor, () => { }));
    }

    [Fact]
    public void A_long_string_is_not_copied_once_per_level()
    {
        var text = Repeat("AAAA", Count);
        var put = Encoding.UTF8.GetBytes($$"""{"value":"{{text}}\n"}""");
        AssertAllocates(1, put, () => JsonInput.Parse(put, new(CallMemory.None.Request), json => json.Bytes("value")));
        var nested = Encoding.UTF8.GetBytes(Repeat("""{"success":[{"request_txn":""", 15)
            + $$"""{"compare":[{"value":"{{text}}"}]}""" + Repeat("}]}", 15));
        AssertAllocates(2, nested, () => JsonToProtobuf.Parse(nested, default, TxnRequest.Descriptor, () => { }));
    }

    [Fact]
    public void A_large_body_cannot_be_scanned_without_bound()
    {
        var body = Encoding.UTF8.GetBytes($$"""{{Repeat("{\"a\":", 100)}}"{{Repeat("x", Count)}}"{{Repeat("}", 100)}}""");
        var refusal = Assert.Throws<ProblemException>(() => JsonInput.Parse(body, new(CallMemory.None.Request), Read));
        Assert.Contains("nested too deeply", refusal.Message, StringComparison.Ordinal);

        static string Read(JsonInput json) => json.Object("a", Read) ?? "";
    }

    [Fact]
    public void Parsed_objects_are_reserved_and_refused_when_they_do_not_fit()
    {
        var budget = new MemoryBudget(MemoryPlan.For(64 << 20), new(new(1)), new BootTimeSource());
        var (first, second) = (new CallMemory(budget, null), new CallMemory(budget, null));
        Parse(first, objects: 40_000);
        Assert.InRange(first.Request.Bytes * first.Request.Copies, 40_000 * ParsingMemory.ObjectBytes, 8 << 20);
        Assert.Equal(NodeErrorCode.ResourceExhausted,
            Assert.Throws<NodeException>(() => Parse(second, 40_000)).Error.Code);
        first.Complete();
        Assert.Equal(NodeErrorCode.InvalidArgument,
            Assert.Throws<NodeException>(() => Parse(second, 70_000)).Error.Code);
        second.Complete();

        static void Parse(CallMemory call, int objects) => JsonInput.Parse(
            Encoding.UTF8.GetBytes($$"""{"then":[{{Repeat("{},", objects)}}{}]}"""), new(call.Request),
            json => json.Objects("then", _ => 0));
    }

    private static string Repeat(string text, int count) => new StringBuilder().Insert(0, text, count).ToString();

    private static void AssertAllocates(int copies, byte[] body, Func<object?> parse)
    {
        parse();
        var before = GC.GetAllocatedBytesForCurrentThread();
        parse();
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, copies * body.Length + (64 << 10));
    }
}
