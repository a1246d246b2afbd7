using System.Net;
using System.Net.Sockets;
using System.Text;
using KvStore.Server.Tests.EndToEnd;

namespace KvStore.Server.Tests.Etcd.Data;

/// <summary>etcdctl 3.4 sends a URL as the authority. .NET's client cannot, so the test writes the frames.</summary>
public sealed class UrlAuthorityTests(SingleNode node) : IClassFixture<SingleNode>
{
    private const byte Headers = 1, Reset = 3, Settings = 4, EndStreamAndHeaders = 5;

    [Fact]
    public async Task A_request_whose_authority_is_a_url_is_answered()
    {
        using var limit = new CancellationTokenSource(Patiently.Limit);
        using var client = new TcpClient();
        await client.ConnectAsync(IPEndPoint.Parse(node.Options.ClientAddress), limit.Token);
        var stream = client.GetStream();
        // The static table's GET, http and /, and then a literal value for its first name, :authority.
        byte[] fields = [0x82, 0x86, 0x84, 0x01, (byte)node.Endpoint.Length, .. Encoding.ASCII.GetBytes(node.Endpoint)];
        byte[] request =
        [
            .. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, 0, 0, 0, Settings, 0, 0, 0, 0, 0,
            0, 0, (byte)fields.Length, Headers, EndStreamAndHeaders, 0, 0, 0, 1, .. fields,
        ];
        await stream.WriteAsync(request, limit.Token);

        var frame = new byte[9];
        do
        {
            await stream.ReadExactlyAsync(frame, limit.Token);
            await stream.ReadExactlyAsync(new byte[(frame[1] << 8) | frame[2]], limit.Token);
        }
        while (frame[3] is not (Headers or Reset));
        Assert.Equal(Headers, frame[3]);
    }
}
