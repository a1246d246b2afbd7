using Grpc.Core;
using KvStore.Etcd.V3;

namespace KvStore.Grpc.Tests.Etcd;

/// <summary>One watch stream to one server. It reads only when asked, and keeps the events of each watch.</summary>
internal sealed class RecordedWatchStream(string server, ChannelBase channel) : IDisposable
{
    private readonly AsyncDuplexStreamingCall<WatchRequest, WatchResponse> _call =
        new Watch.WatchClient(channel).Watch();
    private readonly Dictionary<long, List<Event>> _events = [];

    public IReadOnlyList<Event> EventsOf(long watch) => _events[watch];

    public Task SendAsync(WatchRequest request) => _call.RequestStream.WriteAsync(request);

    /// <summary>Returns the next response that has no events.</summary>
    public async Task<WatchResponse> NextControlAsync()
    {
        while (true)
            if (await ReadAsync("a response without events") is { Events.Count: 0 } response) return response;
    }

    public async Task ReadUntilAsync(long watch, long revision, object what)
    {
        while (_events[watch] is not [.., var last] || last.Kv.ModRevision < revision)
        {
            var response = await ReadAsync($"revision {revision} of watch {watch} {what}");
            Assert.True(response.Events.Count > 0, $"expected events, but received {response}");
        }
    }

    public void Dispose() => _call.Dispose();

    private async Task<WatchResponse> ReadAsync(string awaited)
    {
        var next = _call.ResponseStream.MoveNext();
        await ((Task)next.WaitAsync(Patiently.Limit)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Assert.True(next.IsCompleted && await next, $"{server} did not send {awaited}");
        var response = _call.ResponseStream.Current;
        if (response is { Created: true, Canceled: false }) _events[response.WatchId] = [];
        if (response.Events.Count == 0) return response;
        var events = _events[response.WatchId];
        Assert.True(response.Events[0].Kv.ModRevision > events.LastOrDefault()?.Kv.ModRevision || events.Count == 0,
            $"{server} split a revision or went back: {response}");
        Assert.True(response.Header.Revision >= response.Events[^1].Kv.ModRevision,
            $"{server} sent an event that is newer than its header: {response}");
        events.AddRange(response.Events);
        return response;
    }
}
