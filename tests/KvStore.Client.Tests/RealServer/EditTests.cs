using System.Text.Json;
using System.Text.Json.Serialization;

namespace KvStore.Client.Tests.RealServer;

/// <summary>The stored elements have a price, which the types of these tests do not declare.</summary>
public sealed partial class EditTests(SingleNode node) : SharedNode(node)
{
    private const string Key = "order";
    private const string Twins = """[{"sku":"a","price":2},{"sku":"a","price":3}]""";

    [Fact]
    public async Task An_element_keeps_its_undeclared_fields_when_it_gets_an_id() => Assert.Equal(
        """[{"id":"L-1","sku":"a","price":2}]""",
        await EditAsync<Line[]>("""[{"id":"","sku":"a","price":2}]""", lines => [lines[0] with { Id = "L-1" }]));

    [Fact]
    public async Task A_copy_with_another_text_keeps_the_undeclared_fields_in_its_place() => Assert.Equal(
        """[{"sku":"a","status":"paid","price":2}]""",
        await EditAsync<Line[]>("""[{"sku":"a","status":"new","price":2}]""",
            lines => [lines[0] with { Status = "paid" }]));

    [Fact]
    public async Task Renumbered_objects_keep_their_undeclared_fields()
    {
        var edited = await EditAsync<List<Line>>("""[{"id":"1","price":2},{"id":"2","price":3}]""", lines =>
        {
            lines.RemoveAt(0);
            lines[0].Id = "1";
            return lines;
        });

        Assert.Equal("""[{"id":"1","price":3}]""", edited);
    }

    [Fact]
    public async Task Equal_objects_take_their_undeclared_fields_along() => Assert.Equal(
        """[{"sku":"a","price":3},{"sku":"a","price":2}]""",
        await EditAsync<Line[]>(Twins, lines => [lines[1], lines[0]]));

    [Fact]
    public async Task A_copy_that_moves_and_gets_another_id_is_refused_unless_it_has_extension_data()
    {
        const string Stored = """[{"id":"1","price":2},{"id":"2","price":3}]""";

        var refusal = await Assert.ThrowsAsync<KvSerializationException>(
            () => EditAsync<Line[]>(Stored, lines => [lines[1], lines[0] with { Id = "3" }]));
        var edited = await EditAsync<OpenLine[]>(Stored, lines => [lines[1], lines[0] with { Id = "3" }]);

        Assert.Matches(@"'price'.*\[JsonExtensionData\]", refusal.Message);
        Assert.Equal("""[{"id":"2","price":3},{"id":"3","price":2}]""", edited);
    }

    [Fact]
    public async Task An_object_keeps_its_undeclared_fields_under_another_name() => Assert.Equal(
        """{"new":{"sku":"a","price":2}}""",
        await EditAsync<Dictionary<string, Line>>("""{"old":{"sku":"a","price":2}}""",
            lines => new() { ["new"] = lines["old"] }));

    [Fact]
    public async Task A_default_object_is_not_mistaken_for_the_copy_of_a_removed_element() => Assert.Equal(
        """{"lines":[],"gift":{"sku":"none","status":null,"id":null}}""",
        await EditAsync<Basket>("""{"lines":[{"sku":"a","price":2}]}""", basket => basket with { Lines = [] }));

    [Fact]
    public async Task A_generated_contract_follows_objects_through_dictionaries_and_derived_types()
    {
        var client = Client.WithSerializer(new KvJsonSerializer(ShelfJson.Default));
        await client.PutAsync(Key, $$$"""{"top":{"$type":"box","lines":{{{Twins}}}}}""");

        await client.EditAsync<Dictionary<string, Container>>(Key, shelves =>
            new() { ["top"] = new Box([((Box)shelves["top"]).Lines[1]]) });

        Assert.Equal("""{"top":{"$type":"box","lines":[{"sku":"a","price":3}]}}""", await client.GetStringAsync(Key));
    }

    [Fact]
    public async Task A_deferred_query_runs_only_once()
    {
        var calls = 0;

        await EditAsync<IEnumerable<Line>>("""[{"sku":"a"},{"sku":"a"}]""",
            lines => lines.Select(line => line with { Id = $"{++calls}" }));

        Assert.Equal(2, calls);
    }

    [Fact]
    public async Task JSON_can_be_edited_as_bytes() =>
        Assert.Equal("[1]", await EditAsync<KvBytes>("[]", _ => "[1]"));

    private async Task<string?> EditAsync<T>(string stored, Func<T, T> edit)
    {
        await Client.PutAsync(Key, stored);
        await Client.EditAsync(Key, edit);
        return await Client.GetStringAsync(Key);
    }

    private sealed record Line(string? Sku, string? Status)
    {
        public string? Id { get; set; }
    }

    private sealed record OpenLine(string Id)
    {
        [JsonExtensionData]
        public Dictionary<string, JsonElement>? Others { get; init; }
    }

    private sealed record Basket(Line[] Lines)
    {
        public Line Gift { get; init; } = new("none", null);
    }

    [JsonDerivedType(typeof(Box), "box")]
    private record Container;

    private sealed record Box(List<Line> Lines) : Container;

    [JsonSourceGenerationOptions(JsonSerializerDefaults.Web)]
    [JsonSerializable(typeof(Dictionary<string, Container>))]
    private sealed partial class ShelfJson : JsonSerializerContext;
}
