using System.Text.RegularExpressions;

namespace KvStore.Conventions.Tests;

/// <summary>The boundaries within the server's request layer (docs/internals/architecture.md).</summary>
public sealed class RequestLayerTests
{
    private const string Server = "src/KvStore.Server/";

    [Fact]
    public void Only_the_method_table_chooses_behaviour_by_the_name_of_a_method() => Confine(
        @"(\bis|\bor|[=!]=|With\(|Contains\()\s*\(?""/?(kvstore\.|etcdserverpb|v3\w+pb)"
        + @"|([mM]ethod\.(Full)?Name|ServiceName|(context|access|call)\.Method)\)?\s+"
        + @"(is\s+(not\s+)?\(?""|[=!]=\s*""|switch)",
        "Methods/", "Api/NativeMethodTable.cs", "Api/EtcdMethodTable.cs");

    [Fact]
    public void Only_the_transports_know_the_context_of_a_grpc_call() =>
        Confine(@"(?<!"")\bServerCallContext\b", "Grpc/", "Http/HttpExchange.cs");

    [Fact]
    public void Only_the_transports_know_the_context_of_an_http_request() =>
        Confine("HttpContext", "Grpc/", "Http/", "EtcdGateway/", "WebConsole/", "Health/",
            "Pipeline/LargeBufferWriter.cs");

    /// <summary>The sender of forwarded calls, the console and a node that joins are gRPC clients.</summary>
    [Fact]
    public void Only_the_transports_know_the_exception_of_grpc() => Confine(@"RpcException|Errors\.ToRpc",
        "Grpc/", "EtcdGateway/", "Requests/Errors.cs", "Etcd/EtcdErrors.cs", "Http/Problem.cs",
        "Http/WriteIdSequence.cs", "Forwarding/", "Frames/", "Api/ForwardingStage.cs", "Etcd/EtcdRelay.cs",
        "Pipeline/LargeBufferWriter.cs", "Pipeline/MessageMarshallers.cs", "Pipeline/NestedCallInvoker.cs",
        "WebConsole/", "Membership/ClusterJoiner.cs");

    [Fact]
    public void No_context_of_the_web_framework_is_imitated() => Confine(@"DefaultHttpContext|: ServerCallContext");

    /// <param name="allowed">The files and folders in which code may match the pattern.</param>
    private static void Confine(string pattern, params string[] allowed)
    {
        var regex = new Regex(pattern);
        var found = (
            from source in Repository.Sources(Server)
            where !allowed.Any(path => source.Path.StartsWith(Server + path, StringComparison.Ordinal))
            from line in source.Lines.Select((text, index) => (Text: text.Trim(), Number: index + 1))
            where regex.IsMatch(line.Text)
            select $"{source.Path}:{line.Number}: {line.Text}").ToList();
        Assert.True(found.Count == 0, string.Join('\n', found));
    }
}
