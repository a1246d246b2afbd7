using System.Collections;
using KvStore.Client;
using KvStore.Server.Configuration;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Server.Tests.Configuration;

/// <summary>Options built in code are validated like configuration. No node is started, so nothing is bound.</summary>
public sealed class OptionsObjectTests
{
    private static readonly FounderOptions Founder =
        new() { NodeId = 1, ClientAddress = "127.0.0.2:7101", PeerAddress = "127.0.0.2:7201" };

    [Fact]
    public void Invalid_server_options_are_refused_with_the_message_of_the_configuration_reader()
    {
        AssertRefused(new() { ClientAddress = "0.0.0.0:7101" }, "--ClientAddress=0.0.0.0:7101");
        AssertRefused(new() { PeerListenAddress = "[::]:7201" }, "--PeerListenAddress=[::]:7201");
        AssertRefused(new() { HttpAddress = "7301" }, "--HttpAddress=7301");
        AssertRefused(new() { DataGroups = 0 }, "--DataGroups=0");
        AssertRefused(new() { DataDirectory = "" }, "--DataDirectory=");
        AssertRefused(new() { ClockDriftMaxFraction = 0.5 }, "--ClockDriftMaxFraction=0.5");
        AssertRefused(new() { HeartbeatMilliseconds = 400 }, "--HeartbeatMilliseconds=400");
        AssertRefused(new() { Tls = (TlsMode)7 }, "--Tls=7");
        AssertRefused(new() { Tls = TlsMode.Required }, "--Tls=required");
        AssertRefused(new() { SharesOfUsers = "web" }, "--SharesOfUsers=web");
        AssertRefused(new() { Founders = [Founder with { NodeId = 2 }] }, "--Founders:0:NodeId=2",
            $"--Founders:0:ClientAddress={Founder.ClientAddress}", $"--Founders:0:PeerAddress={Founder.PeerAddress}");
    }

    [Fact]
    public async Task Valid_server_options_are_accepted()
    {
        KvStoreServerOptions[] valid =
        [
            new(),
            new() { ClientAddress = "0.0.0.0:7101", Insecure = true },
            new() { Join = "http://127.0.0.2:7101" },
            new() { Founders = [Founder], ClientAddress = "0.0.0.0:7101", Insecure = true },
            new() { ClockDriftMaxFraction = 1e-7, LeaseReads = true, TestClockRatePartsPerMillion = -5 },
            new()
            {
                HttpAddress = "0.0.0.0:7301", Tls = TlsMode.Required, TlsAuthorityFile = "ca.crt",
                TlsCertificateFile = "node.crt", AuditPrefixes = "app/", SharesOfUsers = "root=0/0",
            },
        ];
        foreach (var options in valid)
        {
            await using var server = new KvStoreServer(options, NullLoggerFactory.Instance);
            Assert.Equal("not started", server.NotReadyReason);
        }
    }

    [Fact]
    public void Client_options_with_an_undefined_enum_value_are_refused()
    {
        Assert.StartsWith("Transport is '7'; it must be one of", Refusal(new() { Transport = (KvTransport)7 }),
            StringComparison.Ordinal);
        Assert.StartsWith("TraceContent is '7'; it must be one of", Refusal(new() { TraceContent = (KvTraceContent)7 }),
            StringComparison.Ordinal);

        static string Refusal(KvClientOptions options) =>
            Assert.Throws<KvInvalidArgumentException>(() => new KvClient("127.0.0.1:1", options)).Message;
    }

    private static void AssertRefused(KvStoreServerOptions options, params string[] arguments)
    {
        var expected = Refusal(() => KvStoreServerOptionsReader.Read(arguments, new Hashtable()))
            .Replace("command line", nameof(KvStoreServerOptions), StringComparison.Ordinal);
        Assert.Equal(expected, Refusal(() => new KvStoreServer(options, NullLoggerFactory.Instance)));
        Assert.Equal(expected, Refusal(() => Host.CreateEmptyApplicationBuilder(null).AddKvStoreNode(options)));

        static string Refusal(Func<object> create) => Assert.Throws<ConfigurationException>(create).Message;
    }
}
