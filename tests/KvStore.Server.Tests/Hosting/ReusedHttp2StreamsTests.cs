using System.Diagnostics;
using System.Net;
using KvStore.Server.Connections;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Tests.Hosting;

public sealed class ReusedHttp2StreamsTests : IAsyncLifetime
{
    private readonly SingleNode _node = new();

    public Task InitializeAsync() => Task.CompletedTask;

    public Task DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public async Task A_stream_that_is_still_marked_as_scheduled_sends_its_response()
    {
        var marker = new StreamMarker();
        using (DiagnosticListener.AllListeners.Subscribe(marker))
        {
            marker.IsStarting.Value = true;
            await _node.InitializeAsync();
        }
        using var client = new HttpClient(new SocketsHttpHandler { UseProxy = false })
        {
            DefaultRequestVersion = HttpVersion.Version20, DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Timeout = Patiently.Limit,
        };

        using var response = await client.GetAsync(new Uri($"{_node.Endpoint}/v1/nodes"));

        Assert.Equal(HttpStatusCode.OK, response.StatusCode);
        Assert.True(marker.HasMarked);
        Assert.Null(ReusedHttp2Streams.Warning);
    }

    [Theory]
    [InlineData(11, true, null)]
    [InlineData(12, true, "has not been verified")]
    [InlineData(10, false, "cannot find the fields")]
    public void An_unknown_Kestrel_is_reported(int major, bool hasField, string? cause)
    {
        var warning = ReusedHttp2Streams.Check(major, ReusedHttp2Streams.Output,
            hasField ? ReusedHttp2Streams.IsScheduled : null);
        if (cause is null) Assert.Null(warning);
        else Assert.Contains(cause, warning, StringComparison.Ordinal);
    }

    /// <summary>Puts each stream into the state that Kestrel's race leaves, before any middleware runs.</summary>
    private sealed class StreamMarker : IObserver<DiagnosticListener>, IObserver<KeyValuePair<string, object?>>
    {
        /// <summary>Distinguishes the web hosts of this test's node from those of concurrent tests.</summary>
        public AsyncLocal<bool> IsStarting { get; } = new();

        public bool HasMarked { get; private set; }

        public void OnNext(DiagnosticListener value)
        {
            if (IsStarting.Value && value.Name == "node-web-host") value.Subscribe(this);
        }

        public void OnNext(KeyValuePair<string, object?> value)
        {
            if (value is not ("Microsoft.AspNetCore.Hosting.HttpRequestIn.Start", HttpContext http)) return;
            ReusedHttp2Streams.IsScheduled!.SetValue(ReusedHttp2Streams.Output!.GetValue(http.Features), true);
            HasMarked = true;
        }

        public void OnCompleted() { }

        public void OnError(Exception error) => throw error;
    }
}
