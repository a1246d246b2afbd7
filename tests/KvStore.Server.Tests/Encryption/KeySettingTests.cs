using System.Security.Cryptography;
using KvStore.Node;
using KvStore.Server.Configuration;

namespace KvStore.Server.Tests.Encryption;

public sealed class KeySettingTests : IAsyncLifetime
{
    private const string ChangingKey = "head -c 32 /dev/urandom | base64";
    private static readonly byte[] OldKey = new byte[32], NewKey = [.. Enumerable.Repeat((byte)1, 32)];

    private readonly SingleNode _node = new();

    public Task InitializeAsync() => Task.CompletedTask;

    public Task DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public async Task A_node_needs_its_key_until_the_key_is_rotated_or_encryption_is_switched_off()
    {
        var plain = _node.Options with { DataGroups = 1, BalanceNewCluster = false, ScrubRateMebibytesMax = 1024 };
        _node.Options = plain with { EncryptionKeyCommand = Printing(OldKey) };
        await _node.InitializeAsync();
        await using var client = await _node.ConnectAsync();
        await client.PutAsync("key", "value");
        await _node.StopAsync();

        var files = DescribeFiles();
        Assert.Contains($"with the key {IdOf(OldKey)}, but no key was given", await RefusalAsync(plain));
        Assert.Contains($"with the key {IdOf(OldKey)}, but the given key is {IdOf(NewKey)}",
            await RefusalAsync(plain with { EncryptionKeyCommand = Printing(NewKey) }));
        Assert.Contains(IdOf(OldKey), await RefusalAsync(plain with { EncryptionKeyFile = "/no/such/key" }));
        Assert.Contains(IdOf(OldKey), await RefusalAsync(plain with { EncryptionPreviousKeyCommand = "exit 1" }));
        Assert.Equal(files, DescribeFiles());

        await RestartAsync(Printing(NewKey), previous: Printing(OldKey), IdOf(NewKey));
        await RestartAsync("", previous: Printing(NewKey), expectedId: "");
        await RestartAsync("", previous: "exit 1", expectedId: "");

        async Task RestartAsync(string command, string previous, string expectedId)
        {
            _node.Options = plain with { EncryptionKeyCommand = command, EncryptionPreviousKeyCommand = previous };
            await _node.InitializeAsync();
            Assert.Equal("value", (await client.GetAsync("key"))?.Value.ToString());
            Assert.Equal(expectedId, (await client.Cluster.RewriteFilesAsync(_node.Endpoint)).KeyId);
            await _node.StopAsync();
        }
    }

    [UnixFact("sh and /dev/urandom")]
    public async Task A_rotation_to_a_changing_key_is_refused_before_any_file_is_changed()
    {
        _node.Options = _node.Options with { EncryptionKeyCommand = Printing(OldKey) };
        await _node.InitializeAsync();
        await _node.StopAsync();
        var files = DescribeFiles();

        Assert.Contains("printed a different key", await RefusalAsync(_node.Options with
        {
            EncryptionKeyCommand = ChangingKey, EncryptionPreviousKeyCommand = Printing(OldKey),
        }));
        Assert.Equal(files, DescribeFiles());
    }

    [UnixTheory("sh and /dev/zero")]
    [InlineData("/dev/zero", "", "EncryptionKeyFile /dev/zero does not contain a valid key")]
    [InlineData("/no/such/key", "", "EncryptionKeyFile /no/such/key cannot be read")]
    [InlineData("", "echo c2hvcnQ=", "the output of EncryptionKeyCommand does not contain a valid key")]
    [InlineData("", "echo sealed >&2; exit 3", "EncryptionKeyCommand exited with code 3: sealed")]
    [InlineData("", ChangingKey, "EncryptionKeyCommand printed a different key")]
    public async Task An_unusable_key_stops_the_start_before_any_file_is_created(string file, string command,
        string message)
    {
        Assert.StartsWith(message,
            await RefusalAsync(_node.Options with { EncryptionKeyFile = file, EncryptionKeyCommand = command }));
        Assert.False(Directory.Exists(_node.Options.DataDirectory));
    }

    [Fact]
    public async Task A_key_has_only_one_source() =>
        Assert.Contains("cannot be combined", (await Assert.ThrowsAsync<ConfigurationException>(() =>
            SingleNode.StartAsync(_node.Options with { EncryptionKeyFile = "a", EncryptionKeyCommand = "b" })))
            .Message);

    private static string Printing(byte[] key) => $"echo {Convert.ToBase64String(key)}";

    private static string IdOf(byte[] key) => Convert.ToHexStringLower(SHA256.HashData(key))[..16];

    private static async Task<string> RefusalAsync(KvStoreServerOptions options) =>
        (await Assert.ThrowsAsync<NodeStartException>(() => SingleNode.StartAsync(options))).Message;

    private List<(string, DateTime)> DescribeFiles() =>
    [
        .. Directory.GetFileSystemEntries(_node.Options.DataDirectory, "*", SearchOption.AllDirectories).Order()
            .Select(path => (path, File.GetLastWriteTimeUtc(path))),
    ];
}
