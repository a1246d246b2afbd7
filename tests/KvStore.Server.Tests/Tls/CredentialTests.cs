using KvStore.Protocol.Tls;

namespace KvStore.Server.Tests.Tls;

/// <summary>Covers how a node reports unusable certificate files, and how it reloads new ones.</summary>
public sealed class CredentialTests : IDisposable
{
    private readonly TestAuthority _authority = new();
    private readonly LineLog _log = new();

    [Fact]
    public void Each_wrong_file_is_told_by_name_and_cause()
    {
        using var stranger = new TestAuthority();
        var good = _authority.MakeNode(1);
        var other = _authority.MakeNode(2);
        Refused(good, "missing.key", "missing.key cannot be read: ");
        Refused(good, TestAuthority.KeyOf(other), $"{TestAuthority.KeyOf(other)} is not the key of {good}: ");
        Refused(TestAuthority.KeyOf(good), TestAuthority.KeyOf(good), "contains no certificate in PEM");
        Refused(_authority.Make("past", null, ends: 99), null, "past.crt expired on ");
        Refused(_authority.Make("future", null, begins: 101), null, "future.crt is not valid before ");
        Refused(_authority.Make("client", null, [TestAuthority.ClientUsage]), null,
            "client.crt is not valid for servers");
        Refused(_authority.Make("server", null, [TestAuthority.ServerUsage]), null,
            "server.crt is not valid for clients");
        Refused(stranger.MakeNode(1), null, $"does not chain to a CA in {_authority.File}: ");
    }

    [Fact]
    public void A_new_pair_is_taken_once_it_holds_still_and_a_bad_one_never()
    {
        var certificate = _authority.MakeNode(1);
        using var source = Open(certificate, null);
        var first = source.Current;

        _authority.Write("node-1.key", File.ReadAllText(TestAuthority.KeyOf(_authority.MakeNode(2))));
        source.PollFiles();
        Assert.Empty(_log.Lines);
        source.PollFiles();
        source.PollFiles();
        Assert.Contains("is not the key of", Assert.Single(_log.Lines), StringComparison.Ordinal);
        Assert.Same(first, source.Current);

        _authority.MakeNode(1);
        source.PollFiles();
        Assert.Same(first, source.Current);
        source.PollFiles();
        Assert.NotSame(first, source.Current);
        Assert.StartsWith("New certificate: CN=node-1", _log.Lines[^1], StringComparison.Ordinal);
    }

    [UnixFact("symbolic links")]
    public void A_link_that_leads_elsewhere_is_a_change()
    {
        // Kubernetes mounts a secret this way: the files are links through one directory link, which is then replaced.
        var certificate = _authority.MakeNode(1);
        var home = Path.GetDirectoryName(certificate)!;
        Lay("first");
        Directory.CreateSymbolicLink(Path.Combine(home, "data"), "first");
        using var source = Open(Path.Combine(home, "data", "node-1.crt"), Path.Combine(home, "data", "node-1.key"));
        var first = source.Current;
        _authority.MakeNode(1);
        Lay("second");
        Directory.Delete(Path.Combine(home, "data"));
        Directory.CreateSymbolicLink(Path.Combine(home, "data"), "second");
        source.PollFiles();
        source.PollFiles();
        Assert.NotEqual(first.Certificate!.Thumbprint, source.Current.Certificate!.Thumbprint);

        void Lay(string name)
        {
            Directory.CreateDirectory(Path.Combine(home, name));
            foreach (var file in (string[])["node-1.crt", "node-1.key"])
                File.Copy(Path.Combine(home, file), Path.Combine(home, name, file));
        }
    }

    [Fact]
    public void A_certificate_near_its_end_is_warned_of()
    {
        using var source = Open(_authority.Make("short", null, ends: 120), null);
        source.PollFiles();
        Assert.Contains("short.crt expires on ", Assert.Single(_log.Lines), StringComparison.Ordinal);
    }

    [Fact]
    public void A_chain_needs_its_middle_and_ends_with_it()
    {
        using var middle = new TestAuthority(_authority, ends: 110);
        var certificate = middle.MakeNode(1);
        Refused(certificate, null, "an intermediate certificate is missing");
        middle.AppendTo(certificate);
        using var source = Open(certificate, null);
        Assert.Equal(source.Current.Certificate!.NotAfter.ToUniversalTime().AddDays(-90), source.Current.Ends);
        Assert.StartsWith("The CA CN=middle", Assert.Single(_log.Lines), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_node_does_not_start_with_another_nodes_certificate()
    {
        await using var node = new Disposing(new SingleNode());
        var other = _authority.MakeNode(2);
        node.Of.Options = _authority.Secure(node.Of.Options, Server.Configuration.TlsMode.Optional) with
        {
            TlsCertificateFile = other, TlsKeyFile = TestAuthority.KeyOf(other),
        };
        var refused = await Assert.ThrowsAsync<KvStore.Node.NodeStartException>(node.Of.InitializeAsync);
        Assert.Equal("this is node 1, but its certificate is for node 2 of cluster test; create the right one with "
            + "kvctl cert create node 1", refused.Message);
    }

    public void Dispose()
    {
        _authority.Dispose();
        _log.Dispose();
    }

    private void Refused(string certificate, string? key, string why)
    {
        var refused = Assert.ThrowsAny<CredentialException>(() => Open(certificate, key).Dispose());
        Assert.Contains(why, refused.Message, StringComparison.Ordinal);
        Assert.DoesNotContain('\n', refused.Message);
    }

    private CredentialSource Open(string certificate, string? key) =>
        new(new CredentialFiles(_authority.File, certificate, key ?? TestAuthority.KeyOf(certificate)),
            CredentialUse.Server | CredentialUse.Client, _ => null, _log);

    private sealed record Disposing(SingleNode Of) : IAsyncDisposable
    {
        public async ValueTask DisposeAsync() => await Of.DisposeAsync();
    }
}
