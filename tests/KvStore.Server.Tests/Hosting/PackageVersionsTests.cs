using KvStore.Server.Startup;

namespace KvStore.Server.Tests.Hosting;

public sealed class PackageVersionsTests
{
    [Theory]
    [InlineData("0.10.0", "0.11.0")]
    [InlineData("0.10.0", "0.10.1")]
    public void Another_version_of_the_SDK_is_refused_by_name(string server, string client)
    {
        var error = Assert.Throws<InvalidOperationException>(() => PackageVersions.RequireSame(server, client));
        Assert.Contains($"Server {server} and KvStore.Client {client}", error.Message, StringComparison.Ordinal);
    }
}
