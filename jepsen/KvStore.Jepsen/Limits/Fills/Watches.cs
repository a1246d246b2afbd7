using Grpc.Core;
using KvStore.Protocol.V1;
using static KvStore.Jepsen.Limits.LimitClients;
using static KvStore.Jepsen.Limits.Refusals;

namespace KvStore.Jepsen.Limits.Fills;

/// <summary>
/// Reaches the watch limits of an etcd stream, of a native stream and of a node. The streams stay open afterwards, but
/// are not read.
/// </summary>
internal sealed class Watches : ILimit
{
    private const int PerStream = 10_000;

    public async Task FillAsync(LimitClients clients)
    {
        var half = clients.Sizes.Watches / 2;
        await ExpectAsync(Exhausted, $"limit of {half} watches", () => OpenEtcdStreamAsync(clients, half + 1));
        await ExpectAsync(Exhausted, $"limit of {PerStream} watches", () => OpenStreamAsync(clients, PerStream + 1));
        for (var left = half - PerStream; left > 0; left -= PerStream)
            await OpenStreamAsync(clients, Math.Min(left, PerStream));
        await ExpectAsync(Exhausted, $"limit of {clients.Sizes.Watches} watches", () => OpenStreamAsync(clients, 1));
    }

    private static Task OpenStreamAsync(LimitClients clients, int watches) => OpenAsync(
        new Watch.WatchClient(clients.Connect(clients.Nodes.Called)).Watch(), watches,
        i => new() { Create = new() { WatchId = (ulong)i + 1, Keyspace = EtcdKeyspace, Key = Key($"watched/{i}") } },
        response => response.Updates.Where(update => update.Bookmark is null).Select(update => update.Ended?.Error));

    private static Task OpenEtcdStreamAsync(LimitClients clients, int watches) => OpenAsync(
        new Etcd.V3.Watch.WatchClient(clients.Connect(clients.Nodes.Called)).Watch(), watches,
        i => new() { CreateRequest = new() { Key = Key($"watched/{i}") } },
        response => [response.Canceled ? new Error { Message = response.CancelReason } : null]);

    /// <summary>Waits until every watch is confirmed or refused, and then throws the first refusal.</summary>
    private static async Task OpenAsync<TRequest, TResponse>(AsyncDuplexStreamingCall<TRequest, TResponse> stream,
        int watches, Func<int, TRequest> request, Func<TResponse, IEnumerable<Error?>> answersOf)
        where TResponse : class
    {
        var sending = RepeatAsync(watches, 1, i => stream.RequestStream.WriteAsync(request(i)));
        var answers = new List<Error?>();
        while (answers.Count < watches && await stream.ResponseStream.MoveNext())
            answers.AddRange(answersOf(stream.ResponseStream.Current));
        await sending;
        ThrowIfAny(answers.Find(error => error is not null));
    }
}
