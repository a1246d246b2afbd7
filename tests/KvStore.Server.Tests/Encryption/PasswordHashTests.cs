using System.Security.Cryptography;
using KvStore.Client;
using KvStore.Server.Configuration;

namespace KvStore.Server.Tests.Encryption;

/// <summary>
/// Tests that encryption at rest covers the password hashes of cluster users. <see cref="MarkerTests"/> cannot check
/// this, because cluster users require TLS and its nodes run without TLS.
/// </summary>
public sealed class PasswordHashTests : IAsyncLifetime
{
    private readonly SingleNode _node = new();

    public Task InitializeAsync() => Task.CompletedTask;

    public Task DisposeAsync() => _node.DisposeAsync();

    [Theory, InlineData(false), InlineData(true)]
    public async Task The_password_hash_of_a_user_is_readable_only_without_a_key(bool hasKey)
    {
        using var authority = new TestAuthority();
        var keyFile = authority.Write("master.key", Convert.ToBase64String(RandomNumberGenerator.GetBytes(32)));
        _node.Options = authority.Secure(_node.Options with
        {
            NodeId = 1, DataGroups = 1, BalanceNewCluster = false, EncryptionKeyFile = hasKey ? keyFile : "",
        }, TlsMode.Required);
        await _node.InitializeAsync();
        var options = authority.ClientOptions(authority.MakeClient("root"));
        options.Timeout = options.ConnectTimeout = Patiently.Limit;
        await using (var root = new KvClient(_node.Options.ClientAddress, options))
        {
            await root.Cluster.UpgradeAsync();
            await root.Users.InitializeAsync("root");
            await root.Users.AddAsync("ada", "open sesame");
        }

        var users = _node.Server.Node!.Users;
        await Patiently.UntilAsync(() => users.Last.FindUser("ada") is not null, "the node knows the user");
        var hash = users.Last.FindUser("ada")!.Password.Hash.ToByteArray();
        await _node.StopAsync();

        Assert.Equal(!hasKey, Directory.GetFiles(_node.Options.DataDirectory, "*", SearchOption.AllDirectories)
            .Any(path => File.ReadAllBytes(path).AsSpan().IndexOf(hash) >= 0));
    }
}
