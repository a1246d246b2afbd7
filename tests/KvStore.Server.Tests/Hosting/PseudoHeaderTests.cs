using System.Net;
using System.Net.Sockets;
using System.Text;
using Google.Protobuf;
using KvStore.Etcd.V3;
using KvStore.Server.Configuration;

namespace KvStore.Server.Tests.Hosting;

/// <summary>
/// Tests HTTP/2 pseudo-header values that other clients and proxies send. .NET's HTTP client cannot send these values,
/// so the tests write raw HTTP/2 frames.
/// </summary>
public sealed class PseudoHeaderTests(SingleNode node) : IClassFixture<SingleNode>
{
    private const byte Data = 0, Headers = 1, Reset = 3, Settings = 4, EndStream = 1, EndHeaders = 4;

    [Theory]
    [InlineData("http", "http://127.0.0.1:7101")]
    [InlineData("http", "#initially=[http://127.0.0.1:7101]")]
    [InlineData("http", "0xc0003048c0/#initially=[http://a:7101;http://b:7101]")]
    [InlineData("http", "#initially=[[::1]:7101]")]
    [InlineData("http", "#initially=[]")]
    [InlineData("http", "unix:///run/etcd.sock")]
    [InlineData("https", "etcd.example")]
    public async Task A_call_is_served(string scheme, string authority)
    {
        var response = await CallAsync(node, scheme, authority, "/etcdserverpb.Cluster/MemberList", new byte[5]);
        var member = Assert.Single(MemberListResponse.Parser.ParseFrom(response.AsSpan(5)).Members);
        Assert.Equal(node.Endpoint, Assert.Single(member.ClientURLs));
    }

    [Fact]
    public async Task A_claimed_scheme_does_not_make_a_plain_connection_fit_for_passwords()
    {
        using var authority = new TestAuthority();
        var secure = new SingleNode();
        secure.Options = authority.Secure(secure.Options, TlsMode.Required);
        try
        {
            await secure.InitializeAsync();
            var options = authority.ClientOptions(authority.MakeClient("root"));
            options.Timeout = options.ConnectTimeout = Patiently.Limit;
            await using (var root = await Client.KvClient.ConnectAsync(secure.Options.ClientAddress, options))
            {
                await root.Users.InitializeAsync("root");
                await root.Users.SetPasswordAsync("root", "open sesame");
            }
            await secure.StopAsync();
            secure.Options = secure.Options with { Tls = TlsMode.Optional };
            await secure.InitializeAsync();

            var signIn = new Protocol.V1.SignInRequest { Name = "root", Password = "open sesame" }.ToByteArray();
            Assert.Empty(await CallAsync(secure, "https", "localhost", "/kvstore.v1.Users/SignIn",
                [0, 0, 0, 0, (byte)signIn.Length, .. signIn]));
        }
        finally
        {
            await secure.DisposeAsync();
        }
    }

    /// <summary>Returns the response body, which is empty if the call failed. The stream must not be reset.</summary>
    private static async Task<byte[]> CallAsync(SingleNode target, string scheme, string authority, string path,
        byte[] body)
    {
        using var limit = new CancellationTokenSource(Patiently.Limit);
        using var client = new TcpClient();
        await client.ConnectAsync(IPEndPoint.Parse(target.Options.ClientAddress), limit.Token);
        var stream = client.GetStream();
        byte[] fields =
        [
            .. Field(":method", "POST"), .. Field(":scheme", scheme), .. Field(":path", path),
            .. Field(":authority", authority), .. Field("content-type", "application/grpc"),
        ];
        byte[] request =
        [
            .. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, 0, 0, 0, Settings, 0, 0, 0, 0, 0,
            0, 0, (byte)fields.Length, Headers, EndHeaders, 0, 0, 0, 1, .. fields,
            0, 0, (byte)body.Length, Data, EndStream, 0, 0, 0, 1, .. body,
        ];
        await stream.WriteAsync(request, limit.Token);

        var (frame, response) = (new byte[9], new List<byte>());
        do
        {
            await stream.ReadExactlyAsync(frame, limit.Token);
            var payload = new byte[(frame[1] << 8) | frame[2]];
            await stream.ReadExactlyAsync(payload, limit.Token);
            Assert.NotEqual(Reset, frame[3]);
            if (frame[3] == Data) response.AddRange(payload);
        }
        while (frame[3] is not (Headers or Data) || (frame[4] & EndStream) == 0);
        return [.. response];
    }

    /// <summary>A literal HPACK field without indexing.</summary>
    private static byte[] Field(string name, string value) =>
        [0, (byte)name.Length, .. Encoding.ASCII.GetBytes(name), (byte)value.Length, .. Encoding.ASCII.GetBytes(value)];
}
