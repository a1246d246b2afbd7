using System.Globalization;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Client;
using KvStore.Jepsen.Apis;
using KvStore.Jepsen.Recording;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Workloads.Liveness;

/// <summary>
/// Gets, puts and watches one key through one API of one node, and records these operations as
/// <see cref="ProgressHistory"/> describes. It never fails over, because that would hide a node that hangs.
/// </summary>
/// <param name="node">The node's id, or null if the API chooses its nodes itself.</param>
internal sealed class ProgressProbe(IWatchApi api, int? node, Recorder recorder)
{
    /// <summary>Shorter than an election timeout, so that some call is always sent to a failed leader.</summary>
    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(300);
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(60);
    private static readonly ByteString Key = ByteString.CopyFromUtf8("progress");

    /// <summary>Makes the first calls, which are slow and can find the cluster still raising its version.</summary>
    public async Task WarmUpAsync(CancellationToken cancellationToken)
    {
        for (var limit = DateTime.UtcNow + CallTimeout; ; await Task.Delay(Rest, cancellationToken))
        {
            try
            {
                await api.PutAsync(Key, ByteString.CopyFromUtf8("0"), cancellationToken);
                await api.WatchAsync(Key, cancellationToken).AnyAsync(cancellationToken);
                return;
            }
            catch (Exception e) when (e is RpcException or KvException && DateTime.UtcNow < limit)
            {
                // The next attempt follows after a pause.
            }
        }
    }

    public Task RunAsync(CancellationToken stop) => Task.WhenAll(
        RepeatAsync(ProgressHistory.Get, _ => CallAsync(limit => api.GetAsync(Key, limit)), stop),
        RepeatAsync(ProgressHistory.Put, entry => CallAsync(
            limit => api.PutAsync(Key, ByteString.CopyFromUtf8($"{entry.Call}"), limit)), stop),
        RepeatAsync(ProgressHistory.Watch, entry => WatchAsync(entry.Out!.AsObject(), stop), stop));

    private static async Task CallAsync(Func<CancellationToken, Task> call)
    {
        using var limit = new CancellationTokenSource(CallTimeout);
        await call(limit.Token);
    }

    private async Task WatchAsync(JsonObject result, CancellationToken stop)
    {
        var changes = new JsonArray();
        result["changes"] = changes;
        try
        {
            await foreach (var value in api.WatchAsync(Key, stop))
            {
                result["ready"] ??= recorder.Now;
                if (value is not null)
                    changes.Add(
                        new JsonArray(recorder.Now, long.Parse(value.ToStringUtf8(), CultureInfo.InvariantCulture)));
            }
        }
        catch (Exception e) when (e is OperationCanceledException or RpcException && stop.IsCancellationRequested)
        {
            // The run is over, and the watch has stayed open until now.
        }
    }

    private async Task RepeatAsync(string op, Func<Entry, Task> run, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            var entry = new Entry
            {
                Client = recorder.NewClient(), Key = api.Keyspace, Op = op, Call = recorder.Now,
                In = new JsonObject { ["api"] = api.Name, ["node"] = node }, Out = new JsonObject(),
            };
            try
            {
                await run(entry);
                recorder.Add(entry with { Outcome = Outcome.Completed, Return = recorder.Now });
            }
            catch (Exception e) when (e is RpcException or KvException or OperationCanceledException)
            {
                entry.Out["internal"] =
                    e is KvInternalException or RpcException { StatusCode: StatusCode.Internal or StatusCode.Unknown };
                recorder.Add(entry with
                {
                    Outcome = op == ProgressHistory.Put ? Outcome.Unknown : Outcome.Failed, Error = e.Message,
                    Return = recorder.Now,
                });
            }
            await Task.Delay(Rest, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
