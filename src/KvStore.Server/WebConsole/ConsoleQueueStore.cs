using System.Runtime.CompilerServices;
using System.Text;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Protocol.Queues;
using KvStore.Protocol.V1;
using KvStore.Server.Requests;

namespace KvStore.Server.WebConsole;

/// <summary>Gives <see cref="QueueAdministration"/> access to a keyspace, with the permissions of the user.</summary>
internal sealed class ConsoleQueueStore(ConsoleCalls calls, string keyspace) : IQueueStore
{
    private readonly Lazy<Task<KeyspaceDescriptor?>> _identity = new(() => calls.FindKeyspaceAsync(keyspace));

    public IAsyncEnumerable<QueueEntry> ScanAsync(QueueInterval keys, int limit, CancellationToken cancellationToken) =>
        EntriesAsync(RequestFor(keys), limit, cancellationToken);

    public async Task<List<QueueEntry>> ListKeysAsync(QueueInterval keys, int limit,
        CancellationToken cancellationToken) =>
        await EntriesAsync(new ScanRequest(RequestFor(keys)) { KeysOnly = true }, limit, cancellationToken)
            .ToListAsync(cancellationToken).ConfigureAwait(false);

    public Task<long> CountAsync(QueueInterval keys, CancellationToken cancellationToken) =>
        new KeyBrowser(calls, keyspace).CountAsync(keys.Start, keys.End);

    public async Task<HashSet<string>?> FindHeldAsync(QueueKeys queue, IReadOnlyList<string> locks,
        CancellationToken cancellationToken)
    {
        try
        {
            var ownsLocks = keyspace == "default" || await _identity.Value.ConfigureAwait(false) is { OwnLocks: true };
            var scope = ownsLocks ? HeldLocks.KeyspaceScope
                : await ScanAsync(QueueInterval.OfKey(queue.LockScope), 1, cancellationToken)
                    .Select(entry => Encoding.UTF8.GetString(entry.Value.Span).Trim())
                    .FirstOrDefaultAsync(cancellationToken).ConfigureAwait(false);
            return await new HeldLocks(HeldLocks.SuffixesOf(keyspace, scope), async (name, token) =>
                (await calls.Locks.DescribeAsync(new() { Name = name, WaitingLimit = 1 }, OptionsWith(token))).Holder
                    is not null).FindAsync(locks, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e) when (Errors.CodeOf(e)
            is StatusCode.PermissionDenied or StatusCode.Unavailable or StatusCode.DeadlineExceeded)
        {
            // The locks have their own permissions and their own group, and the page is useful without them.
            return null;
        }
    }

    public async Task<bool> DeleteAsync(QueueInterval keys, CancellationToken cancellationToken) =>
        (await CommitAsync(new() { Success = { Delete(keys) } }, cancellationToken).ConfigureAwait(false))
            .Results[0].Delete.Deleted > 0;

    public async Task<bool> MoveAsync(QueueEntry source, QueueInterval deleted, string target,
        CancellationToken cancellationToken)
    {
        var put = new TransactionOperation
        {
            Put = new() { Key = ByteString.CopyFromUtf8(target), Value = Bytes(source.Value) },
        };
        var request = new TransactionRequest
        {
            Compares =
            {
                new Compare { Key = Bytes(source.Key), ModRevision = source.ModRevision },
                new Compare { Key = put.Put.Key, Exists = false },
            },
            Success = { Delete(deleted), put },
        };
        return (await CommitAsync(request, cancellationToken).ConfigureAwait(false)).Succeeded;
    }

    private async IAsyncEnumerable<QueueEntry> EntriesAsync(ScanRequest request, int limit,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        request.Limit = (uint)limit;
        do
        {
            var page = await calls.Kv.ScanAsync(request, OptionsWith(cancellationToken));
            foreach (var entry in page.Kvs)
            {
                yield return new QueueEntry(entry.Key.Memory, entry.Value.Memory, entry.ModRevision, entry.Version);
                if (limit > 0 && --request.Limit == 0) yield break;
            }
            request.Resume = page.Next;
        }
        while (!request.Resume.IsEmpty);
    }

    private async Task<TransactionResponse> CommitAsync(TransactionRequest request, CancellationToken cancellationToken)
    {
        request.Keyspace = keyspace;
        // The keys of a queue can be in several ranges after kvctl range spread.
        request.AcrossRanges = true;
        return await calls.Kv.TransactionAsync(request, OptionsWith(cancellationToken));
    }

    private ScanRequest RequestFor(QueueInterval keys) =>
        new() { Keyspace = keyspace, Start = Bytes(keys.Start), End = Bytes(keys.End), PerRange = true };

    private static TransactionOperation Delete(QueueInterval keys) =>
        new() { Delete = new() { Key = Bytes(keys.Start), End = Bytes(keys.End) } };

    private static CallOptions OptionsWith(CancellationToken cancellationToken) =>
        ConsoleCalls.Options.WithCancellationToken(cancellationToken);

    private static ByteString Bytes(ReadOnlyMemory<byte> bytes) => UnsafeByteOperations.UnsafeWrap(bytes);
}
