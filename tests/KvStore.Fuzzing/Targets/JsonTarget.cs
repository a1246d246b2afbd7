using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using System.Text.Unicode;
using Google.Protobuf;
using KvStore.Shared.Updates;
using KvStore.Shared.Updates.Json;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Fuzzing.Targets;

/// <summary>
/// The JSON parser of the state machine, both kinds of patches, and the derivation of index entries. The first line of
/// an input is a document, and the rest is a patch. System.Text.Json is the reference.
/// </summary>
internal sealed partial class JsonTarget : FuzzTarget
{
    /// <summary>Beyond this amount of work, the trees of the reference would take too much memory.</summary>
    private const int ReferenceBytesMax = 32 << 10;

    private static readonly IndexSchema[] Indexes =
    [
        .. Enum.GetValues<IndexFieldType>().Select(type => IndexOf(new() { Pointer = "/a", Type = type })),
        .. Enum.GetValues<IndexFieldType>().Select(type => IndexOf(new() { Pointer = "/b", Type = type, Each = true })),
        IndexOf(new() { Pointer = "/a", Fold = true, Required = true }),
        IndexOf(new() { Pointer = "/c/0/~1", Lowercase = true }),
    ];

    public override IEnumerable<byte[]> Seeds => new[]
    {
        """{"a":"Straße \u00c5\n한", "b":[1,-2.50,3e2], "c":[{"/":"É"}]}""" + "\n" + """{"a":null,"d":{"e":[null]}}""",
        """{"a":"2026-03-01T09:30:00.25+01:00","b":["0a1b2c3d-0000-4000-8000-0000000000ff"]}""" + "\n" + """
        [{"op":"add","path":"/b/-","value":{"x":1.0}}, {"op":"test","path":"/b/1","value":{"x":10e-1}},
        {"op":"copy","from":"/b","path":"/c"}]
        """,
        """{ "a" : 42 , "b" : [ true , false ] , "~/" : { } }""" + "\n" + """
        [{"op":"move","from":"/b/0","path":"/~0~1/x"}, {"op":"replace","path":"/a","value":[]},
        {"op":"remove","path":"/b"}]
        """,
    }.Select(Bytes);

    public override string[] Words =>
    [
        "\"a\"", "\"\\u0061\"", "\"b\"", "\"/\"", "\"/a\"", "\"/b/0\"", "\"/b/01\"", "\"0001-01-01\"",
        "\"9999-12-31T23:59:60Z\"", "\u0345\u0301", "İ", new string('[', 62) + new string(']', 62),
    ];

    /// <summary>Each operation of a patch can double the document, up to its limit of 1 MiB.</summary>
    public override long AllocatedBytesMax => 96 << 20;

    public override bool Run(byte[] input)
    {
        var (document, patch) = SplitLine(input);
        var hasReference = !ReferenceFails().IsMatch(SurrogatePairs().Replace(Encoding.Latin1.GetString(input), "_"));
        var parsed = IndexSchema.Parse(document);
        foreach (var index in Indexes) CheckEntries(index, document, parsed, hasReference);
        var evaluator = new UpdateEvaluator();
        var merged = Apply(evaluator, new AtomicUpdate { JsonMergePatch = ByteString.CopyFrom(patch) }, document);
        var patched = Apply(evaluator, new AtomicUpdate { JsonPatch = ByteString.CopyFrom(patch) }, document);
        if (!hasReference || evaluator.ProcessedBytes > ReferenceBytesMax) return merged is not null;

        Assert.Equal(IsJson(document), parsed is not null);
        Assert.Equal(parsed is not null && IsJson(patch), merged is not null);
        if (merged is null) return false;
        AssertSame(ReferencePatches.Merge(JsonNode.Parse(document), JsonNode.Parse(patch)), merged);
        var isApplied = ReferencePatches.TryPatch(JsonNode.Parse(document), JsonNode.Parse(patch), out var expected);
        Assert.Equal(isApplied, patched is not null);
        if (patched is not null) AssertSame(expected, patched);
        return true;
    }

    private static IndexSchema IndexOf(IndexField field) =>
        new(default, new IndexDefinition { Name = "index", Fields = { field }, Unique = true });

    private static byte[]? Apply(UpdateEvaluator evaluator, AtomicUpdate update, byte[] document)
    {
        var result = Unless<UpdateRefusedException, byte[]>(
            () => evaluator.Apply(update, exists: true, document).Value.ToArray());
        if (result is not null) Assert.NotNull(IndexSchema.Parse(result));
        return result;
    }

    private static void CheckEntries(IndexSchema index, byte[] document, JsonText? parsed, bool hasReference)
    {
        if (index.DeriveParsed("key"u8, parsed, out var entries) is { } refusal)
        {
            // Finding the flaw parses the document again, and has the same result for every index.
            if (index == Indexes[0]) refusal = IndexSchema.Explain(refusal, document);
            Assert.NotEmpty(refusal.Message);
            return;
        }
        var field = index.Definition.Fields[0];
        var values = entries.ConvertAll(entry => index.DescribeValues(entry)[1..^1]);
        Assert.Equal(entries, values.Select(value => IndexValues.Encode(field, Bytes(value))));
        if (!hasReference || entries.Count == 0 || !field.Each) return;

        var elements = JsonElement.Parse(document).GetProperty("b").EnumerateArray()
            .Where(element => element.ValueKind != JsonValueKind.Null);
        var described = values.Select(value => JsonElement.Parse(value));
        if (field.Type == IndexFieldType.Number) AssertOrdered(element => element.GetDouble());
        if (field.Type == IndexFieldType.Integer) AssertOrdered(element => element.GetDecimal());
        if (field.Type == IndexFieldType.Text)
            AssertOrdered(element => Convert.ToHexString(Bytes(element.GetString()!)));

        void AssertOrdered<T>(Func<JsonElement, T> read) =>
            Assert.Equal(elements.Select(read).Distinct().Order(), described.Select(read));
    }

    private static bool IsJson(byte[] text) => Utf8.IsValid(text) && Unless<JsonException, object>(
        () => JsonElement.Parse(text, new JsonDocumentOptions { AllowDuplicateProperties = false })) is not null;

    private static void AssertSame(JsonNode? expected, byte[] actual) =>
        Assert.True(JsonNode.DeepEquals(expected, JsonNode.Parse(actual)), Encoding.UTF8.GetString(actual));

    /// <summary>Also matches an escaped backslash, after which no escape begins.</summary>
    [GeneratedRegex(@"\\\\|\\u[dD][89abAB]\w\w\\u[dD][c-fC-F]")]
    private static partial Regex SurrogatePairs();

    /// <summary>System.Text.Json cannot decode an unpaired surrogate, or compare numbers with huge exponents.</summary>
    [GeneratedRegex(@"\\u[dD][89a-fA-F]|[0-9][eE][-+]?[0-9]{10}")]
    private static partial Regex ReferenceFails();
}
