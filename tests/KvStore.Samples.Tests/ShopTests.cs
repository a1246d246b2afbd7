using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Http.Json;
using System.Text;
using System.Text.RegularExpressions;
using System.Threading.Channels;
using KvStore.Client;
using Microsoft.AspNetCore.Mvc.Testing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Samples;

namespace KvStore.Samples.Tests;

public sealed partial class ShopTests(FailingCluster cluster) : IClassFixture<FailingCluster>
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task Every_order_is_listed_and_confirmed_and_none_oversells_while_a_node_is_killed()
    {
        const int lamps = 24;
        var confirmations = Channel.CreateUnbounded<long>();
        await using var factory = new WebApplicationFactory<Shop>();
        using var http = factory.WithWebHostBuilder(host => host
            .UseSetting("ConnectionStrings:kvstore", $"{cluster.ConnectionString};Timeout=1m;ConnectTimeout=1m")
            .ConfigureServices(services => services.AddLogging(logging => logging.ClearProviders())
                .AddSingleton<SendConfirmation>(order => confirmations.Writer.WriteAsync(order.Id).AsTask())))
            .CreateClient();
        (await http.PostAsJsonAsync("/customers", new Customer("ann", "ann@example.com"))).EnsureSuccessStatusCode();
        (await http.PostAsync($"/stock/lamp?add={lamps}", null)).EnsureSuccessStatusCode();
        (await http.PostAsync("/stock/pen?add=1000000", null)).EnsureSuccessStatusCode();

        var placed = new ConcurrentBag<Order>();
        await cluster.RunWhileLeaderIsKilledAsync("stock/", async step =>
        {
            var order = new Order(step, "ann", step % 4 == 0 ? "pen" : "lamp", 1);
            var status = (await http.PostAsJsonAsync("/orders", order)).StatusCode;
            Assert.Equal(status, (await http.PostAsJsonAsync("/orders", order)).StatusCode);
            if (status == HttpStatusCode.OK) placed.Add(order);
            else Assert.Equal(HttpStatusCode.Conflict, status);
        });

        Assert.Equal(lamps, placed.Count(order => order.Product == "lamp"));
        List<Order> listed = [];
        for (var cursor = ""; cursor is not null;)
        {
            var page = await http.GetFromJsonAsync<KvPage<Order>>($"/orders?customer=ann&cursor={cursor}");
            listed.AddRange(page!.Items);
            cursor = page.NextCursor;
        }
        Assert.Equal(placed.OrderByDescending(order => order.Id), listed);
        using var hang = new CancellationTokenSource(TimeSpan.FromMinutes(2));
        var (expected, confirmed) = (placed.Select(order => order.Id).ToHashSet(), new HashSet<long>());
        while (confirmed.Count < expected.Count) confirmed.Add(await confirmations.Reader.ReadAsync(hang.Token));
        Assert.Equal(expected.Order(), confirmed.Order());
    }

    [UnixFact("SIGTERM")]
    public async Task The_requests_of_the_readme_get_the_responses_that_it_shows()
    {
        var readme = await File.ReadAllTextAsync(Path.Combine(ProgramTests.SamplesFolder(), "Shop", "README.md"));
        var requests = Curl().Matches(readme);
        Assert.Equal(readme.Split("\ncurl ").Length - 1, requests.Count);
        string[] arguments = [Path.Combine(AppContext.BaseDirectory, "Shop.dll"), "--urls", "http://127.0.0.1:0",
            "--Logging:LogLevel:Microsoft.AspNetCore", "Warning"];
        using var shop = Process.Start(new ProcessStartInfo("dotnet", arguments) { RedirectStandardOutput = true })!;
        try
        {
            using var http = new HttpClient { BaseAddress = await ReadAddressAsync(shop.StandardOutput) };
            foreach (var groups in requests.Select(request => request.Groups))
            {
                using var body = new StringContent(groups["body"].Value, Encoding.UTF8, "application/json");
                var path = groups["path"].Value;
                using var response = await (groups["body"].Success ? http.PostAsync(path, body) : http.GetAsync(path));
                Assert.Equal(groups["response"].Value, await response.Content.ReadAsStringAsync());
            }
        }
        finally
        {
            // Unlike Process.Kill, SIGTERM lets the shop delete the data of its temporary node.
            using var signal = Process.Start("sh", ["-c", $"kill {shop.Id}"]);
            await shop.StandardOutput.ReadToEndAsync();
        }
    }

    private static async Task<Uri> ReadAddressAsync(StreamReader log)
    {
        while (await log.ReadLineAsync() is { } line)
            if (line.Split("Now listening on: ") is [_, var address]) return new Uri(address);
        throw new InvalidOperationException("The shop exited before it listened.");
    }

    [GeneratedRegex("curl 'localhost:5080(?<path>[^']*)'( --json '(?<body>[^']*)')?\n(# => (?<response>.*))?")]
    private static partial Regex Curl();
}
