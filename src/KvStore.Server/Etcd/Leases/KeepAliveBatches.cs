using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Grpc.Core;
using KvStore.Etcd.V3;

namespace KvStore.Server.Etcd.Leases;

/// <summary>Reads a keep-alive stream ahead, so that many renewals cost one log entry.</summary>
internal static class KeepAliveBatches
{
    private const int LeasesMax = 256;

    /// <summary>Each batch has the lease ids that have arrived since the previous batch, and at least one.</summary>
    public static async IAsyncEnumerable<List<long>> ReadAsync(IAsyncStreamReader<LeaseKeepAliveRequest> requests,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var ids = Channel.CreateBounded<long>(LeasesMax);
        var reading = FillAsync(requests, ids.Writer, ended.Token);
        try
        {
            while (await ids.Reader.WaitToReadAsync(cancellationToken).ConfigureAwait(false))
            {
                var batch = new List<long>();
                while (batch.Count < LeasesMax && ids.Reader.TryRead(out var id)) batch.Add(id);
                yield return batch;
            }
        }
        finally
        {
            await ended.CancelAsync().ConfigureAwait(false);
            await reading.ConfigureAwait(false);
        }
    }

    private static async Task FillAsync(IAsyncStreamReader<LeaseKeepAliveRequest> requests, ChannelWriter<long> ids,
        CancellationToken cancellationToken)
    {
        try
        {
            while (await requests.MoveNext(cancellationToken).ConfigureAwait(false))
                await ids.WriteAsync(requests.Current.ID, cancellationToken).ConfigureAwait(false);
            ids.Complete();
        }
        catch (Exception e)
        {
            ids.Complete(e);
        }
    }
}
