using System.Net.ServerSentEvents;
using System.Text;
using System.Text.Json.Nodes;

namespace KvStore.Server.Tests.Http;

/// <summary>Sends requests to one node. A path without a leading slash is relative to the keyspace.</summary>
internal sealed class ApiClient(HttpClient http, string endpoint, string keyspace = "default")
{
    public Task<ApiResponse> GetAsync(string path, params string[] headers) => SendAsync("GET", path, null, headers);

    public Task<ApiResponse> PostAsync(string path, string? body = null, params string[] headers) =>
        SendAsync("POST", path, body, headers);

    public async Task<ApiResponse> PutAsync(string key, string value, params string[] headers) =>
        (await SendAsync("PUT", $"keys/{key}", value, headers)).Expect(204);

    /// <param name="headers">Lines such as "If-Match: *".</param>
    public async Task<ApiResponse> SendAsync(string method, string path, string? body, params string[] headers)
    {
        using var request = CreateRequest(method, path, body, headers);
        using var response = await http.SendAsync(request);
        var result = new ApiResponse((int)response.StatusCode, await response.Content.ReadAsStringAsync(),
            response.Headers.NonValidated.Concat(response.Content.Headers.NonValidated).ToDictionary(
                header => header.Key, header => header.Value.ToString(), StringComparer.OrdinalIgnoreCase));
        if (OpenApi.Find(method, FullPath(path)) is not { } operation || method == "HEAD") return result;
        var declared = OpenApi.Resolve(operation["responses"]![result.Status < 300 ? $"{result.Status}" : "default"]!);
        if (response.Content.Headers.ContentType?.MediaType is { } type)
        {
            var schema = declared["content"]![type]!["schema"]!;
            if (type.EndsWith("json", StringComparison.Ordinal)) OpenApi.Check(schema, result.Json);
        }
        var sent = request.Content?.Headers.ContentType?.MediaType ?? "application/json";
        var omitsOptionalBody = body is null && (bool?)operation["requestBody"]?["required"] != true;
        if (result.Status < 400 && !omitsOptionalBody && operation["requestBody"]?["content"]![sent] is { } content)
            OpenApi.Check(content["schema"]!, JsonNode.Parse(body!.TrimStart('\uFEFF')));
        return result;
    }

    /// <summary>Reads server-sent events, except for progress events.</summary>
    public async IAsyncEnumerable<SseItem<JsonNode>> WatchAsync(string path, params string[] headers)
    {
        using var request = CreateRequest("GET", path, null, headers);
        using var response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        using var limit = new CancellationTokenSource(Patiently.Limit);
        var content = OpenApi.Find("GET", FullPath(path))!["responses"]!["200"]!["content"]!;
        var schema = content[response.EnsureSuccessStatusCode().Content.Headers.ContentType!.MediaType!]!["schema"]!;
        var events = SseParser.Create(await response.Content.ReadAsStreamAsync(), (_, data) => JsonNode.Parse(data)!);
        await foreach (var item in events.EnumerateAsync(limit.Token))
        {
            if (item.EventType != "error") OpenApi.Check(schema, item.Data);
            if (item.EventType != "progress") yield return item;
        }
    }

    private string FullPath(string path) => path.StartsWith('/') ? $"/v1{path}" : $"/v1/keyspaces/{keyspace}/{path}";

    private HttpRequestMessage CreateRequest(string method, string path, string? body, string[] headers)
    {
        var url = new Uri(endpoint + FullPath(path),
            new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true });
        var request = new HttpRequestMessage(new HttpMethod(method), url);
        if (body is not null) request.Content = new ByteArrayContent(Encoding.UTF8.GetBytes(body));
        foreach (var header in headers.Select(line => line.Split(": ", 2)))
            if (!request.Headers.TryAddWithoutValidation(header[0], header[1]))
                request.Content!.Headers.Add(header[0], header[1]);
        return request;
    }
}
