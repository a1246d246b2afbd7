using System.Net;
using System.Net.Sockets;
using KvStore.Server.Connections;
using KvStore.Server.Hosting;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Server.Tests.Hosting;

public sealed class HttpVersionSwitchTests : IAsyncLifetime
{
    private static readonly TimeSpan Never = TimeSpan.FromHours(1);
    private readonly TaskCompletionSource _accepted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Socket _socket = new(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
    private WebApplication? _web;

    [Theory]
    [InlineData("1.1", "http HTTP/1.1 keep-alive 1")]
    [InlineData("2.0", "http HTTP/2 keep-alive 0")]
    public async Task One_port_serves_both_versions_without_TLS(string version, string expected)
    {
        var port = await StartAsync(Never);
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false })
        {
            DefaultRequestVersion = Version.Parse(version),
            DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };
        Assert.Equal(expected, await http.GetStringAsync(new Uri($"http://{port}/")));
    }

    [Fact]
    public async Task The_preface_may_arrive_in_pieces()
    {
        await _socket.ConnectAsync(await StartAsync(Never));
        await _socket.SendAsync("P"u8.ToArray());
        await _accepted.Task.WaitAsync(Patiently.Limit);
        foreach (var next in "RI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8.ToArray()) await _socket.SendAsync(new[] { next });
        var frame = new byte[9];
        await using var stream = new NetworkStream(_socket);
        await stream.ReadExactlyAsync(frame).AsTask().WaitAsync(Patiently.Limit);
        const byte Settings = 4;
        Assert.Equal(Settings, frame[3]);
    }

    [Fact]
    public async Task A_silent_connection_is_closed()
    {
        await _socket.ConnectAsync(await StartAsync(TimeSpan.FromMilliseconds(50)));
        Assert.True(await IsClosedAsync());
    }

    [Fact]
    public async Task A_silent_connection_does_not_delay_the_shutdown()
    {
        await _socket.ConnectAsync(await StartAsync(Never));
        await _accepted.Task.WaitAsync(Patiently.Limit);
        await _web!.StopAsync().WaitAsync(Patiently.Limit);
        Assert.True(await IsClosedAsync());
    }

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        _socket.Dispose();
        await _web!.DisposeAsync();
    }

    private async Task<bool> IsClosedAsync()
    {
        try
        {
            return await _socket.ReceiveAsync(new byte[1]).WaitAsync(Patiently.Limit) == 0;
        }
        catch (SocketException e)
        {
            return e.SocketErrorCode == SocketError.ConnectionReset;
        }
    }

    private async Task<IPEndPoint> StartAsync(TimeSpan silenceMax)
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.Services.AddNodeWebHost(NullLoggerFactory.Instance);
        builder.Services.Configure<Microsoft.Extensions.Hosting.HostOptions>(host => host.ShutdownTimeout = Never);
        ListenOptions? port = null;
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel =>
        {
            var versions = new HttpVersionSwitch(kestrel) { SilenceMax = silenceMax };
            kestrel.Listen(IPAddress.Loopback, 0, listen =>
            {
                (port, listen.Protocols) = (listen, HttpProtocols.Http1);
                listen.Use(next => connection =>
                {
                    _accepted.TrySetResult();
                    return versions.Select(next)(connection);
                });
            });
        });
        builder.Services.AddSingleton<IConnectionListenerFactory>(new SocketlessListener());
        _web = builder.Build();
        _web.Run(http => http.Response.WriteAsync($"{http.Request.Scheme} {http.Request.Protocol} keep-alive "
            + http.Features.Get<IConnectionSocketFeature>()!.Socket
                .GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive)));
        await _web.StartAsync();
        return port!.IPEndPoint!;
    }
}
