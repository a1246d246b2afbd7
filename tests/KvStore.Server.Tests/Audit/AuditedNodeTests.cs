using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Client.Users;
using KvStore.Server.Tests.Tls;

namespace KvStore.Server.Tests.Audit;

/// <summary>Covers the audit records that a running node writes.</summary>
public sealed class AuditedNodeTests : IAsyncLifetime
{
    private const string Password = "long enough a password";
    private readonly NodeWithTls _secured = new();

    private string Folder => Path.Combine(_secured.Node.Options.DataDirectory, "audit");

    [Theory]
    [InlineData(KvTransport.Session)]
    [InlineData(KvTransport.Unary)]
    public async Task Administration_and_refusals_always_and_data_by_prefix(KvTransport transport)
    {
        await _secured.InitializeAsync();
        await using var root = await _secured.ConnectAsync("root");
        await root.Users.InitializeAsync("root");
        await root.Roles.AddAsync("shop");
        await root.Roles.GrantAsync("shop", new KvPermission(KvAccess.ReadWrite, KvRange.Prefix("app/")));
        await root.Users.AddAsync("app", Password, ["shop"]);
        await using var app = await _secured.ConnectAsync("app", transport, Password);
        await app.PutAsync("app/pay/early", "1");
        _secured.Node.Server.Change(_secured.Node.Options with { AuditPrefixes = "app/pay/" });
        await app.PutAsync("app/pay/1", "1");
        await app.PutAsync("app/other", "1");
        await app.CountAsync(KvRange.Prefix("app/"));
        await Assert.ThrowsAsync<KvPermissionDeniedException>(async () => await app.GetAsync("foreign"));
        await Assert.ThrowsAsync<KvPermissionDeniedException>(() => app.Users.DeleteAsync("root"));

        Assert.Contains("root certificate 127.0.0.1 true: app, roles shop", Lines("administration"));
        Assert.Equal(["app password 127.0.0.1 true: app"], Lines("sign-ins"));
        Assert.Equal(["app password 127.0.0.1 true: put app/pay/1", "app password 127.0.0.1 true: scan app/"],
            Lines("data"));
        Assert.Equal(["app password 127.0.0.1 false: get foreign", "app password 127.0.0.1 false: root"],
            Lines("refused"));
    }

    [Fact]
    public async Task A_node_without_TLS_audits_when_it_is_given_a_directory()
    {
        var node = _secured.Node;
        node.Options = node.Options with { AuditDirectory = Folder, AuditPrefixes = "*" };
        await node.InitializeAsync();
        await node.StopAsync();
        await node.InitializeAsync();
        await using var client = await node.ConnectAsync();
        await client.PutAsync("a", "1");
        Assert.Equal([" nothing 127.0.0.1 true: put a"], Lines("data"));
    }

    public Task InitializeAsync() => Task.CompletedTask;

    public Task DisposeAsync() => _secured.DisposeAsync();

    /// <summary>
    /// Returns a summary of each record, without duplicates, because every attempt of a call is logged.
    /// </summary>
    private List<string> Lines(string kind) =>
    [
        .. File.ReadLines(Path.Combine(Folder, $"{kind}.jsonl")).Select(text => JsonNode.Parse(text)!)
            .Select(line => $"{line["user"]} {line["by"]} {line["from"]} {line["allowed"]}: "
                + (line["keys"]?[0] is { } key ? $"{key["operation"]} {key["key"]}" : $"{line["subject"]}"))
            .Distinct(),
    ];
}
