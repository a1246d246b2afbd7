using System.Text;
using System.Text.RegularExpressions;
using Grpc.AspNetCore.Server;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Protocol;
using KvStore.Server.Http;
using KvStore.Server.Methods;
using KvStore.Server.WebConsole;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;

namespace KvStore.Server.Tests.Pipeline;

/// <summary>
/// Tests that every route of every API uses the request pipeline. Only the pipeline checks the cluster id, so each test
/// sends another cluster's id and expects a refusal. <see cref="RequestPipelineTests"/> shows that a request in the
/// pipeline passes through all of its stages.
/// </summary>
public sealed partial class EveryRouteTests(PipelineNode node) : IClassFixture<PipelineNode>
{
    private const string OtherCluster = "0123", Refusal = "belongs to another cluster";
    private static readonly Marshaller<byte[]> Raw = Marshallers.Create<byte[]>(bytes => bytes, bytes => bytes);

    /// <summary>The health service is exempt, because probes need no user and it reads no data.</summary>
    [Fact]
    public async Task Every_grpc_method_passes_the_pipeline()
    {
        var methods = node.Home.Server.WebServices!.GetRequiredService<EndpointDataSource>().Endpoints
            .Select(endpoint => endpoint.Metadata.GetMetadata<GrpcMethodMetadata>()?.Method).OfType<IMethod>()
            .Where(method => method.ServiceName != "grpc.health.v1.Health").ToList();
        Assert.Contains(methods, method => method.FullName == "/kvstore.v1.Kv/Session");
        Assert.Contains(methods, method => method.FullName == "/etcdserverpb.KV/Range");
        using var channel = GrpcChannel.ForAddress(node.Home.Endpoint);
        var options = new CallOptions(new() { { CallHeaders.ClusterId, OtherCluster } },
            DateTime.UtcNow + Patiently.Limit);
        foreach (var method in methods)
        {
            using var call = channel.CreateCallInvoker().AsyncServerStreamingCall(
                new Method<byte[], byte[]>(MethodType.ServerStreaming, method.ServiceName, method.Name, Raw, Raw), null,
                options, []);
            var failure = await Record.ExceptionAsync(call.ResponseStream.MoveNext);
            AssertRefused(method.FullName, failure?.Message);
        }
    }

    [Fact]
    public async Task Every_route_of_the_http_api_passes_the_pipeline()
    {
        foreach (var route in HttpRoutes.Served)
        {
            var url = $"{node.Home.Endpoint}/v1/{Parameter().Replace(route.Template, "1")}";
            var (status, isMarked, text) = await SendAsync(route.Method, url);
            Assert.Equal((route.Name, 409, true), (route.Name, status, isMarked));
            if (route.Method != "HEAD") AssertRefused(route.Name, text);
        }
    }

    [Fact]
    public async Task Every_path_of_the_etcd_gateway_passes_the_pipeline()
    {
        foreach (var path in MethodTable.All.SelectMany(method => method.Paths))
            AssertRefused(path, (await SendAsync("POST", $"{node.Home.Endpoint}/v3/{path}")).Text);
    }

    [Fact]
    public async Task Every_call_of_the_console_passes_the_pipeline()
    {
        foreach (var path in ConsoleEndpoints.Paths)
            AssertRefused(path, (await SendAsync("POST", $"http://{node.Home.Options.HttpAddress}{path}")).Text);
    }

    private static void AssertRefused(string route, string? response) =>
        Assert.True(response?.Contains(Refusal, StringComparison.Ordinal), $"{route} responded: {response}");

    [GeneratedRegex(@"\{\w+\}")]
    private static partial Regex Parameter();

    private async Task<(int Status, bool IsMarked, string Text)> SendAsync(string method, string url)
    {
        using var request = new HttpRequestMessage(new HttpMethod(method), url);
        request.Headers.Add(CallHeaders.ClusterId, OtherCluster);
        if (method == "POST") request.Content = new StringContent("{}", Encoding.UTF8, "application/json");
        using var response = await node.Http.SendAsync(request);
        return ((int)response.StatusCode, response.Headers.Contains(CallHeaders.OtherCluster),
            await response.Content.ReadAsStringAsync());
    }
}
