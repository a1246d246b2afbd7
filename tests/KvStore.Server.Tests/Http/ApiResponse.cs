using System.Text.Json.Nodes;

namespace KvStore.Server.Tests.Http;

internal sealed record ApiResponse(int Status, string Text, IReadOnlyDictionary<string, string> Headers)
{
    public JsonNode Json => JsonNode.Parse(Text)!;

    /// <summary>Returns a member of the JSON body as text, or null if it is absent.</summary>
    public string? this[string name] => Json[name]?.ToString();

    public ApiResponse Expect(int status, string? code = null)
    {
        Assert.True(Status == status, $"expected {status}, got {Status}: {Text}");
        if (code is not null) Assert.Contains(code, new[] { this["code"], this["reason"] });
        return this;
    }
}
