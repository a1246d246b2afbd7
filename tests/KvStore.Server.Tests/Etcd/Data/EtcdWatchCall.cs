using Grpc.Core;
using KvStore.Etcd.V3;

namespace KvStore.Server.Tests.Etcd.Data;

/// <summary>One stream of etcd watches.</summary>
internal sealed class EtcdWatchCall(AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call) : IDisposable
{
    public static WatchCreateRequest Of(RangeRequest keys, long start = 0) =>
        new() { Key = keys.Key, RangeEnd = keys.RangeEnd, StartRevision = start };

    public Task SendAsync(WatchCreateRequest create) =>
        call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create });

    /// <summary>Requests a watch and returns the next response, which must confirm or refuse the watch.</summary>
    public async Task<WatchResponse> CreateAsync(WatchCreateRequest create)
    {
        await SendAsync(create);
        var response = await NextAsync();
        Assert.True(response.Created);
        return response;
    }

    public Task CancelAsync(long id) =>
        call.RequestStream.WriteAsync(new WatchRequest { CancelRequest = new() { WatchId = id } });

    public Task RequestProgressAsync() => call.RequestStream.WriteAsync(new WatchRequest { ProgressRequest = new() });

    public Task HalfCloseAsync() => call.RequestStream.CompleteAsync();

    public async Task<WatchResponse> NextAsync()
    {
        Assert.True(await call.ResponseStream.MoveNext(CancellationToken.None), "the stream is open");
        Assert.NotNull(call.ResponseStream.Current.Header);
        return call.ResponseStream.Current;
    }

    public async Task<List<Event>> EventsAsync(int count)
    {
        var events = new List<Event>();
        while (events.Count < count)
        {
            var response = await NextAsync();
            Assert.NotEmpty(response.Events);
            events.AddRange(response.Events);
        }
        return events;
    }

    public void Dispose() => call.Dispose();
}
