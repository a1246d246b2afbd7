using System.Data.Common;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;

namespace KvStore.Client.Tests;

public sealed class ConnectionStringTests
{
    [Fact]
    public void Names_have_any_case_and_the_endpoints_need_none()
    {
        var options = KvClientOptions.Parse(" 127.0.0.1:1,2 ; timeout = 5s;;PREFIX=app/;Transport=unary;");
        Assert.Equal(["127.0.0.1:1,2"], options.Endpoints);
        Assert.Equal((TimeSpan.FromSeconds(5), "app/", KvTransport.Unary),
            (options.Timeout, options.Prefix, options.Transport));
    }

    [Theory]
    [InlineData("a=b")]
    [InlineData("a;b")]
    [InlineData(" a ")]
    [InlineData("\"a\"")]
    [InlineData("'a\";''")]
    public void Quoting_is_that_of_ADO_NET(string password)
    {
        var text = new DbConnectionStringBuilder { ["Password"] = password, ["User"] = "app" }.ConnectionString;
        var options = KvClientOptions.Parse(text);
        Assert.Equal((password, "app"), (options.Password, options.User));
    }

    [Theory]
    [InlineData("Host=x", "Part 1 of the connection string has the unknown name 'Host'. The valid names are Endpoints,")]
    [InlineData("Password=a;secret", "Part 2 of the connection string has no '='")]
    [InlineData("Password=a;secret=b", "has an unknown name")]
    [InlineData("Password='secret", "has no closing quote")]
    [InlineData("Password='a'secret", "has text after its closing quote")]
    [InlineData("Password=a;password=secret", "sets password again")]
    [InlineData("Timeout=5", "The connection string's Timeout is '5'")]
    [InlineData("127.0.0.1:1;User=a;Password=secret;PasswordFile=b", "Set only one of")]
    [InlineData("127.0.0.1:1;User=a;PasswordFile=/nonexistent/p", "The password file /nonexistent/p cannot be read")]
    [InlineData("Timeout=5s", "No endpoint")]
    public void An_error_names_its_cause_but_not_the_password(string text, string expected)
    {
        var message = Assert.Throws<KvInvalidArgumentException>(() => KvClient.Create(text)).Message;
        Assert.Contains(expected, message);
        Assert.DoesNotContain("secret", message);
    }

    [Fact]
    public void A_connection_string_leaves_the_options_of_the_caller_unchanged()
    {
        var options = new KvClientOptions { Prefix = "a/" };
        using var client = KvClient.Create("127.0.0.1:1;Prefix=b/", options);
        Assert.Equal(("b/", "a/", 0), (client.Prefix, options.Prefix, options.Endpoints.Count));
    }

    [Fact]
    public void A_registered_client_without_endpoints_starts_from_its_connection_string()
    {
        var configuration = new ConfigurationBuilder().AddInMemoryCollection(new Dictionary<string, string?>
        {
            ["ConnectionStrings:KvStore"] = "127.0.0.1:1;Prefix=default/;Timeout=1s",
            ["ConnectionStrings:orders"] = "127.0.0.1:1;Prefix=orders/",
            ["ConnectionStrings:explicit"] = "127.0.0.1:1;Prefix=unused/",
        }).Build();
        using var services = new ServiceCollection().AddSingleton<IConfiguration>(configuration)
            .AddKvStoreClient(options => options.Timeout = TimeSpan.FromSeconds(2))
            .AddKeyedKvStoreClient("orders").AddKeyedKvStoreClient("missing")
            .AddKeyedKvStoreClient("explicit", "127.0.0.1:2;Prefix=given/").BuildServiceProvider();
        var client = services.GetRequiredService<KvClient>();
        Assert.Equal(("default/", TimeSpan.FromSeconds(2)), (client.Prefix, client.Options.Timeout));
        Assert.Equal("orders/", services.GetRequiredKeyedService<IKvClient>("orders").Prefix);
        Assert.Equal("given/", services.GetRequiredKeyedService<IKvClient>("explicit").Prefix);
        Assert.Contains("ConnectionStrings:missing",
            Assert.Throws<KvInvalidArgumentException>(() => services.GetRequiredKeyedService<IKvClient>("missing")).Message);
    }
}
