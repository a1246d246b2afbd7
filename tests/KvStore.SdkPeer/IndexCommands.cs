using System.Text.Json;
using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Client.Indexes;

namespace KvStore.SdkPeer;

/// <summary>
/// The commands for secondary indexes. A filter argument is a JSON object with the same fields as a query in the HTTP
/// API.
/// </summary>
internal sealed class IndexCommands(Connection connection)
{
    private KvClient Client => connection.Client;

    public async Task<string> CreateIndexAsync(string prefix, string name, JsonObject[] fields, bool unique) => NameOf(
        (await Client.Indexes.CreateAsync(new(prefix, name, [.. fields.Select(FieldOf)]) { IsUnique = unique })).State);

    public async Task<IEnumerable<object?[]>> ListIndexesAsync(string prefix) =>
        (await Client.Indexes.ListAsync(prefix)).Select(each => new object?[]
        {
            each.Definition.Prefix.ToString(), each.Definition.Name, NameOf(each.State),
            each.Failure is { } failure
                ? new[] { failure.Key.ToString(), failure.OtherKey.ToString() }.Order(StringComparer.Ordinal) : null,
        });

    public async Task<long[]> VerifyIndexAsync(string prefix, string name)
    {
        var result = await Client.Indexes.VerifyAsync(prefix, name);
        return [result.Records, result.Entries, result.ProblemCount];
    }

    public Task<bool> DropIndexAsync(string prefix, string name) => Client.Indexes.DropAsync(prefix, name);

    public async Task<string?> FindAsync(string prefix, string name, string value) =>
        KeysOf(await Client.Indexes.QueryAsync(prefix, name, new() { Equal = [value] })).SingleOrDefault();

    public async Task<string[]> QueryIndexAsync(string prefix, string name, JsonObject where, int limit,
        bool reverse) => KeysOf(await Client.Indexes.QueryAsync(prefix, name,
        QueryOf(where) with { Size = limit, Order = reverse ? KvScanOrder.Descending : KvScanOrder.Ascending }));

    public async Task<object?[]> PageIndexAsync(string prefix, string name, JsonObject where, int limit, string? cursor)
    {
        var page = await Client.Indexes.QueryAsync(prefix, name, QueryOf(where) with { Size = limit, Cursor = cursor });
        return [KeysOf(page), page.NextCursor];
    }

    public Task<long> CountIndexAsync(string prefix, string name, JsonObject where) =>
        Client.Indexes.CountAsync(prefix, name, QueryOf(where));

    public async Task<object?[]?> ViolationOfAsync(string key, string value)
    {
        try
        {
            await Client.PutAsync(key, value);
            return null;
        }
        catch (KvPreconditionFailedException e) when (e.Reason == KvErrorReason.UniqueViolation)
        {
            return [e.Index, JsonNode.Parse(e.IndexValues!)];
        }
    }

    public Task<object[]> ReplaceTeamMemberAsync(string prefix) => Client.RunAsync<object[]>(async tx =>
    {
        const string red = """{"team": "red"}""";
        tx.Delete($"{prefix}old");
        tx.Put($"{prefix}new", red);
        var query = new KvIndexQuery { Equal = ["red"] };
        var page = await Client.Indexes.QueryAsync(tx, prefix, "team", query);
        var count = await Client.Indexes.CountAsync(tx, prefix, "team", query);
        if (count == 2) await Client.PutAsync($"{prefix}phantom", red);
        return [page.Items.Where(entry => entry.ValueText == red).Select(entry => entry.KeyText), count];
    });

    private static string NameOf(KvIndexState state) => JsonNamingPolicy.CamelCase.ConvertName(state.ToString());

    private static string[] KeysOf(KvPage<KvEntry> page) => [.. page.Items.Select(entry => entry.KeyText)];

    private static KvIndexField FieldOf(JsonObject field) =>
        new((string)field["pointer"]!, Enum.Parse<KvIndexFieldType>((string?)field["type"] ?? "text", ignoreCase: true))
        {
            IsLowercase = field.ContainsKey("lowercase"), IsArray = field.ContainsKey("each"),
        };

    private static KvIndexQuery QueryOf(JsonObject where) => new()
    {
        Equal = [.. (where["eq"]?.AsArray() ?? []).Select(value => PartOf(value)!.Value)],
        From = PartOf(where["ge"]), After = PartOf(where["gt"]), Through = PartOf(where["le"]),
        Before = PartOf(where["lt"]), StartsWith = (string?)where["startsWith"],
    };

    private static KvKeyPart? PartOf(JsonNode? value) => value is null ? default(KvKeyPart?)
        : value.GetValueKind() == JsonValueKind.String ? (KvKeyPart)(string)value! : (KvKeyPart)(double)value;
}
