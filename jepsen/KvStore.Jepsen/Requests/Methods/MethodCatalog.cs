using System.Text.Json.Nodes;
using Google.Protobuf.Reflection;

namespace KvStore.Jepsen.Requests.Methods;

/// <summary>
/// Joins the server's method table with the protobuf descriptors and the OpenAPI description. The table is the golden
/// file methods.txt, which a test of the server keeps current.
/// </summary>
internal static class MethodCatalog
{
    /// <exception cref="InvalidOperationException">The table and a description list different methods.</exception>
    public static List<ApiMethod> Load()
    {
        var table = Resource("methods.txt").Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Select(line => line.Split(':', 2)).ToDictionary(parts => parts[0], parts => parts[1].Split());
        Type[] samples =
            [typeof(Protocol.V1.Error), typeof(Etcd.V3.PutRequest), typeof(Grpc.Reflection.V1.ServerReflection)];
        var descriptors = samples.SelectMany(sample => sample.Assembly.GetTypes())
            .Select(type => type.GetProperty("Descriptor", typeof(ServiceDescriptor))?.GetValue(null))
            .OfType<ServiceDescriptor>().SelectMany(service => service.Methods).ToDictionary(GrpcMethod.NameOf);
        var paths = JsonNode.Parse(Resource("openapi.json"))!["paths"]!.AsObject();
        // A JsonNode parses its children on first use, which must not happen concurrently.
        _ = JsonNode.DeepEquals(paths.Root, paths.Root.DeepClone());
        var operations = paths.SelectMany(path => path.Value!.AsObject(),
            (path, operation) => $"{operation.Key.ToUpperInvariant()} {path.Key}");
        if (descriptors.Keys.Concat(operations).FirstOrDefault(name => !table.ContainsKey(name)) is { } unserved)
            throw new InvalidOperationException($"{unserved} is described, but methods.txt does not list it.");
        return [.. table.SelectMany(row => MethodsOf(row.Key, row.Value))];

        IEnumerable<ApiMethod> MethodsOf(string name, string[] traits)
        {
            if (descriptors.TryGetValue(name, out var method))
                return [new GrpcMethod(method, traits), .. traits.Where(trait => trait is ['/', ..])
                    .Select(path => new GatewayMethod(path, method, traits))];
            if (name == BatchRoute.RouteName)
                return [new BatchRoute([.. operations.Where(other => other != name)
                    .SelectMany(other => MethodsOf(other, table[other])).OfType<HttpRoute>()], traits)];
            if (name.Split() is [var verb, var template] && paths[template] is JsonObject path
                && (path[verb.ToLowerInvariant()] ?? (verb is "HEAD" or "OPTIONS" ? path.First().Value : null))
                    is { } operation)
                return [new HttpRoute(new(verb), template, operation, traits)];
            throw new InvalidOperationException($"{name} has no protobuf descriptor and no OpenAPI operation.");
        }
    }

    private static string Resource(string name)
    {
        using var reader = new StreamReader(typeof(MethodCatalog).Assembly.GetManifestResourceStream(name)!);
        return reader.ReadToEnd();
    }
}
