using System.Buffers.Text;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using KvStore.Jepsen.Apis.Bodies;
using KvStore.Jepsen.Requests.Generation;

namespace KvStore.Jepsen.Requests.Methods;

/// <summary>A route of the HTTP API.</summary>
/// <param name="operation">The operation in the OpenAPI description from which requests are generated.</param>
internal sealed partial class HttpRoute(HttpMethod verb, string template, JsonNode operation, string[] traits)
    : ApiMethod($"{verb} {template}", FamilyName().Match(template).Groups[1].Value, traits)
{
    private const int UrlValueBytesMax = 4200, Http2PathLengthMax = 8000;

    private readonly List<JsonNode> _parameters =
        [.. operation["parameters"]?.AsArray().Select(each => OpenApiBody.Resolve(operation.Root, each)!) ?? []];

    public override Request Generate(Draw draw)
    {
        var (type, body) = BodyOf(draw);
        var chosen = draw.Choose(Vocabulary.Parameters, _parameters,
            each => JsonDocuments.TermOf((string)each["name"]!), each => each["required"] is not null, depth: 0)
            .Union(_parameters.Where(each => (string?)each["in"] == "path"));
        var usesBase64 = _parameters.Exists(each => (string?)each["name"] == "keyEncoding") && draw.OneIn(5);
        var (path, query, headers) = (template, new List<string>(), new List<(string, string)>());
        if (usesBase64) query.Add("keyEncoding=base64url");
        if (draw.IncludesOptional()) headers.Add(Header("Prefer", draw));
        foreach (var parameter in chosen)
        {
            var (name, place) = ((string)parameter["name"]!, (string)parameter["in"]!);
            if (place == "header") headers.Add(Header(name, draw));
            else if (place == "path") path = path.Replace($"{{{name}}}", ValuesOf(parameter).First());
            else if (name != "keyEncoding" || draw.IsExtreme())
                query.AddRange(ValuesOf(parameter).Select(value => $"{name}={value}"));
        }
        // The web server refuses some paths itself. Over HTTP/2, it does so with a reset instead of a status.
        var isPlain = !path.Contains("%00", StringComparison.Ordinal);
        if (query.Count > 0) path += $"?{string.Join('&', query)}";
        return new(verb, path, body, type)
        {
            Headers = headers, UsesHttp2 = isPlain && path.Length < Http2PathLengthMax && (MayWait || draw.OneIn(2)),
            Patience = !MayWait ? null : TimeSpan.FromMilliseconds(IsStream && !MayWrite ? 150 : 1000),
        };

        IEnumerable<string> ValuesOf(JsonNode parameter)
        {
            var (name, schema) = ((string)parameter["name"]!, parameter["schema"]!);
            if (schema["enum"] is not null || (string?)schema["type"] != "string")
                return JsonDocuments.Generate(schema, name, draw) is var value && value is JsonArray values
                    ? values.Take(9).Select(each => Escape(Encoding.UTF8.GetBytes($"{each}")))
                    : [Escape(Encoding.UTF8.GetBytes(value!.ToJsonString().Trim('"')))];
            var bytes = JsonDocuments.BytesOf(name, draw);
            return [usesBase64 && name is "key" or "prefix" or "start" or "end" or "delimiter"
                ? Base64Url.EncodeToString([.. bytes.Take(UrlValueBytesMax)])
                : Escape(bytes) + (draw.IsExtreme() && draw.OneIn(5) ? draw.Random.Pick(["%", "%zz", "+", "/"]) : "")];
        }
    }

    public override Result Read(Response response, Fields fields, Random random)
    {
        var text = Encoding.UTF8.GetString(response.Body);
        var outcome = response.Status switch
        {
            500 or 501 or 502 => Outcome.Faulty,
            _ when text.Contains("\"code\":\"INTERNAL\"", StringComparison.Ordinal) => Outcome.Faulty,
            >= 200 and < 400 => Outcome.Succeeded,
            _ when !response.IsComplete || text.Contains("\"outcomeUnknown\":true", StringComparison.Ordinal) =>
                Outcome.Unknown,
            _ => Outcome.Refused,
        };
        if (response.Headers.TryGetValue("etag", out var tag)) fields["etag"] = Encoding.UTF8.GetBytes(tag);
        if (EventId().Match(text) is { Success: true } id)
            fields["lasteventid"] = Encoding.UTF8.GetBytes(id.Groups[1].Value);
        if (response is { IsComplete: true, Body.Length: > 0 } && Family != "openapi"
            && response.Headers.GetValueOrDefault("content-type", "").Contains("json", StringComparison.Ordinal))
        {
            using var document = JsonDocument.Parse(response.Body, new() { MaxDepth = 256 });
            JsonDocuments.Collect("", document.RootElement, fields, random);
        }
        return new(outcome, $"HTTP {response.Status}: {text}");
    }

    private static string Escape(byte[] bytes) => string.Concat(bytes.Take(UrlValueBytesMax)
        .Select(each => char.IsAsciiLetterOrDigit((char)each) ? $"{(char)each}" : $"%{each:X2}"));

    private (string? Type, byte[]? Body) BodyOf(Draw draw)
    {
        if (OpenApiBody.Resolve(operation.Root, operation["requestBody"])?["content"] is not JsonObject contents)
            return verb == HttpMethod.Post ? ("application/json", "{}"u8.ToArray()) : default;
        var (type, content) = draw.Random.Pick([.. contents]);
        // The subtype names the pool of a patch, such as "merge-patch".
        var name = type.Split('/', '+')[1];
        if (name == "octet-stream") return (type, draw.Bytes("value"));
        var json = Encoding.UTF8.GetBytes(JsonDocuments.Generate(content!["schema"]!, name, draw)!.ToJsonString());
        return (type, draw.Corrupts() ? Extremes.CorruptJson(json, draw.Random) : json);
    }

    [GeneratedRegex(@"^/v1/(?:keyspaces/\{keyspace\}/)?([\w-]+)")]
    private static partial Regex FamilyName();

    [GeneratedRegex("^id: ?(.+)$", RegexOptions.Multiline)]
    private static partial Regex EventId();
}
