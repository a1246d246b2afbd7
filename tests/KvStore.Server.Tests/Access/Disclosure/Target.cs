using System.Text;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using KvStore.Protocol.V1;
using KvStore.Server.Http;
using KvStore.Server.Methods;
using KvStore.Server.Session;
using KvStore.Server.Tests.Http;
using KvStore.Server.Tests.Http.Batching;
using KvStore.Server.WebConsole;

namespace KvStore.Server.Tests.Access.Disclosure;

/// <summary>A method or route of some API, with the generator of its requests.</summary>
internal sealed record Target(string Api, string Name, bool Writes, Func<Visitor, RequestValues, Task<Reply>> CallAsync)
{
    /// <summary>Whether every call computes a password hash, which is too slow for many requests.</summary>
    public bool SignsIn => Name.Split('/')[^1] is "SignIn" or "sign-in" or "tokens" or "Authenticate" or "authenticate";

    /// <summary>
    /// Returns all that the nodes serve. Peer frames are covered too, because each group is on only one of the nodes.
    /// </summary>
    public static List<Target> AllOf(UserCluster cluster)
    {
        var clientPorts = cluster.Homes.Select(home => $"https://{home.Options.ClientAddress}").ToArray();
        var httpPorts = cluster.Homes.Select(home => $"https://{home.Options.HttpAddress}").ToArray();
        string[] probes = ["/metrics", "/version", "/health", "/livez?verbose", "/readyz?verbose"];
        return
        [
            .. MethodTable.All.Select(OfGrpc),
            .. MethodTable.All.SelectMany(method => method.Paths.Select(path => OfGateway(method, path, clientPorts))),
            .. HttpRoutes.All.Select(route => OfHttp(route, clientPorts)),
            .. ConsoleEndpoints.Paths.Select(path => OfConsole(path, httpPorts)),
            .. probes.Select(path => OfPage("client port", path, clientPorts)),
            .. ((string[])["/metrics", "/healthz", "/readyz"]).Select(path => OfPage("HTTP port", path, httpPorts)),
        ];
    }

    public override string ToString() => $"{Api} {Name}";

    private static Target OfGrpc(ApiMethod method) =>
        new(method.Api == ApiKind.Etcd ? "etcd" : "grpc", method.FullName, method.MayWrite, (visitor, values) =>
            visitor.CallAsync(method.Wire!, GeneratedMessages.Of(RequestTypeOf(method), values).ToByteArray(),
                method.IsStream || method.WaitsForLock, values));

    private static Target OfGateway(ApiMethod method, string path, string[] nodes) =>
        new("gateway", path, method.MayWrite, (visitor, values) =>
        {
            var json = JsonFormatter.Default.Format(GeneratedMessages.Of(RequestTypeOf(method), values));
            return visitor.SendAsync(Post($"{values.Pick(nodes)}/v3/{path}", json),
                method.IsStream || method.WaitsForLock, values);
        });

    private static Target OfHttp(HttpRoute route, string[] nodes) =>
        new("http", route.Name, route.Method is not ("GET" or "HEAD"), (visitor, values) =>
        {
            var (item, mediaType) = RequestOf(route, values);
            var request = new HttpRequestMessage(new HttpMethod(item.Method), $"{values.Pick(nodes)}/v1{item.Path}");
            if (mediaType is not null)
            {
                var body = route.Memory == MemoryClass.Batch ? BatchOf(values) : Encoding.UTF8.GetBytes(item.Body!);
                request.Content = new ByteArrayContent(body) { Headers = { ContentType = new(mediaType) } };
            }
            return visitor.SendAsync(request, route.IsStream || route.Memory == MemoryClass.LockWait, values);
        });

    private static Target OfConsole(string path, string[] nodes) =>
        new("console", path, Writes: path.Split('/', '-').Intersect(["write", "delete", "requeue"]).Any(),
            (visitor, values) => visitor.SendAsync(Post(values.Pick(nodes) + path, ConsoleQueryOf(values)),
                mayNeverEnd: path.EndsWith("/follow", StringComparison.Ordinal), values));

    private static Target OfPage(string port, string path, string[] nodes) =>
        new(port, path, Writes: false, (visitor, values) =>
            visitor.SendAsync(new(HttpMethod.Get, values.Pick(nodes) + path), mayNeverEnd: false, values));

    private static MessageDescriptor RequestTypeOf(ApiMethod method) => method.Wire == RawMessages.Session
        ? SessionRequest.Descriptor
        : ((IMessage)Activator.CreateInstance(method.Wire!.GetType().GetGenericArguments()[0])!).Descriptor;

    private static HttpRequestMessage Post(string url, string json) =>
        new(HttpMethod.Post, url) { Content = new StringContent(json, Encoding.UTF8, "application/json") };

    private static (Item Request, string? MediaType) RequestOf(HttpRoute route, RequestValues values)
    {
        var operation = OpenApi.Document["paths"]![$"/v1/{route.Template}"]?[route.Method.ToLowerInvariant()]
            ?? throw new NotSupportedException($"{route.Name} has no generator, because it is undocumented.");

        var path = $"/{route.Template}";
        List<string> query = [];
        foreach (var parameter in (operation["parameters"]?.AsArray() ?? []).Select(each => OpenApi.Resolve(each!)))
        {
            var (name, place) = ((string)parameter["name"]!, (string?)parameter["in"]);
            var generated = GeneratedMessages.Of(parameter["schema"]!, name, values);
            var text = Uri.EscapeDataString($"{(generated is JsonArray list ? list[0] : generated)}");

            // The web server resets a request whose path has a zero byte.
            var segment = text == "%00" ? "%01" : text;
            if (place == "path") path = path.Replace($"{{{name}}}", segment, StringComparison.Ordinal);
            else if (place == "query" && IsIncluded(name)) query.Add($"{name}={text}");
        }
        if (query.Count > 0) path += $"?{string.Join('&', query)}";

        if (operation["requestBody"]?["content"]?.AsObject().ToArray() is not { } contents)
            return (new Item(route.Method, path, null, []), null);
        var (mediaType, content) = values.Pick(contents);
        var body = mediaType.EndsWith("json", StringComparison.Ordinal)
            ? GeneratedMessages.Of(content!["schema"] ?? new JsonObject(), "value", values).ToJsonString()
            : values.Text("value");
        return (new Item(route.Method, path, body, [$"Content-Type: {mediaType}"]), mediaType);

        // A prefix excludes the other ways to select keys.
        bool IsIncluded(string name) =>
            values.Includes(name) && !(name is "key" or "start" or "end" && values.Includes("prefix"));
    }

    private static byte[] BatchOf(RequestValues values) => Item.Encode(
        HttpRoutes.All.Where(route => route.IsBatchable).Select(route => RequestOf(route, values).Request),
        values.Keyspace);

    private static string ConsoleQueryOf(RequestValues values)
    {
        var query = new JsonObject();
        foreach (var member in typeof(ConsoleQuery).GetProperties().Where(member => values.Includes(member.Name)))
        {
            var type = Nullable.GetUnderlyingType(member.PropertyType) ?? member.PropertyType;
            if (type == typeof(string)) query[member.Name] = values.Text(member.Name);
            else if (type == typeof(bool)) query[member.Name] = true;
            else if (type.IsPrimitive) query[member.Name] = values.Number(member.Name);
            else if (type.IsEnum) query[member.Name] = values.Pick(Enum.GetNames(type));
            else if (type == typeof(byte[]) || type == typeof(ReadOnlyMemory<byte>))
                query[member.Name] = values.Text($"{member.Name}Base64");
        }
        return query.ToJsonString();
    }
}
