using KvStore.Client;
using KvStore.Client.Migration;

namespace KvStore.Cli.Etcd;

/// <summary>Completes a migration, provided that no client writes to etcd any more.</summary>
/// <param name="quietPeriod">The time for which etcd must receive no client writes.</param>
internal sealed class CutOver(EtcdSource source, KvMigrations migrations, Replication replication,
    MigrationReporter reporter, TimeSpan quietPeriod, Func<KvBytes, string> showKey)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);

    private readonly SourceHistory _history = new(source);

    /// <param name="verify">Compares both sides. It runs within the quiet period.</param>
    /// <exception cref="CommandException">etcd is still written to, or the verification failed.</exception>
    public async Task<KvMigrationStatus> RunAsync(KvMigrationStatus status,
        Func<KvMigrationStatus, CancellationToken, Task> verify, CancellationToken cancellationToken)
    {
        status = await replication.CatchUpAsync(status, cancellationToken);
        var (quietSince, examined) = (Ambient.Time.GetTimestamp(), status.Revision);
        await verify(status, cancellationToken);
        Dictionary<long, long>? leases = null;
        while (true)
        {
            // Once the quiet period (the required time without client writes) has passed, fetch the leases. That also
            // makes this iteration the last one, so its check for writes covers the whole period.
            if (Ambient.Time.GetElapsedTime(quietSince) >= quietPeriod)
                leases ??= await source.LeasesAsync(cancellationToken);
            var (head, write) = await FindWriteAsync(examined, cancellationToken);
            if (write is not null)
                throw new CommandException(ExitCode.Error, $"etcd is still being written to: {write}. Stop or "
                    + "disconnect all of its clients, and repeat the cut-over. The migration remains in progress.");
            status = await replication.ReplayAsync(status, head, cancellationToken);
            examined = head;
            if (leases is not null && status.Revision <= examined) break;
            reporter.Progress($"checking that nothing is written to etcd after revision {status.Revision}");
            await Ambient.Delay(PollInterval, cancellationToken);
        }
        status = await migrations.CompleteAsync(status,
            leases.ToDictionary(lease => new KvLeaseId((ulong)lease.Key), lease => lease.Value), cancellationToken);
        reporter.WriteLine($"keyspace '{status.Keyspace}' is open at revision {status.Revision} with {leases.Count} "
            + "leases; connect the clients to this cluster now");
        if ((await FindWriteAsync(examined, cancellationToken)).Write is { } late)
            throw new CommandException(ExitCode.Error, "the cut-over is complete, but a client has written to etcd "
                + $"since: {late}. The keyspace lacks that write. Stop the client, and repeat its writes here.");
        return status;
    }

    /// <summary>
    /// Returns etcd's current revision, and a description of the first client write after the given revision, if any.
    /// </summary>
    private async Task<(ulong Head, string? Write)> FindWriteAsync(ulong after, CancellationToken cancellationToken)
    {
        var head = (await source.HeadAsync(cancellationToken)).Revision;
        var write = await _history.FindClientWriteAsync((long)after, head, cancellationToken);
        return ((ulong)head, write is null
            ? null : $"the key {showKey(new KvBytes(write.Key.Memory))} changed at revision {write.ModRevision}");
    }
}
