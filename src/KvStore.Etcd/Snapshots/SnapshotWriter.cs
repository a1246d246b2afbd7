using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using KvStore.Etcd.V3;
using static KvStore.Etcd.Snapshots.SnapshotSchema;

namespace KvStore.Etcd.Snapshots;

/// <summary>
/// Streams a snapshot file. The first page contains the root page's number and the file's length, so the pages are
/// produced twice: once to measure them and once to send them. This avoids buffering the file in memory or on disk.
/// </summary>
internal sealed class SnapshotWriter(SnapshotContent content)
{
    private const int BlobBytes = 256 << 10;

    private static readonly Comparer<BoltEntry> ByKey =
        Comparer<BoltEntry>.Create((one, other) => one.Key.Span.SequenceCompareTo(other.Key.Span));

    private ulong _root, _pages;

    /// <summary>Yields the database in parts, and then its SHA-256 hash.</summary>
    public async IAsyncEnumerable<SnapshotResponse> WriteAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        foreach (var _ in Pages())
        {
            cancellationToken.ThrowIfCancellationRequested();
            // Yield, because client requests run on the same thread pool.
            await Task.Yield();
        }
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var remaining = _pages * BoltWriter.PageBytes;
        foreach (var pages in Pages().Prepend(BoltWriter.Preamble(_root, _pages)))
        {
            hash.AppendData(pages.Span);
            for (var start = 0; start < pages.Length; start += BlobBytes)
            {
                var blob = ByteString.CopyFrom(pages.Span.Slice(start, Math.Min(BlobBytes, pages.Length - start)));
                remaining -= (ulong)blob.Length;
                yield return new SnapshotResponse { Blob = blob, RemainingBytes = remaining };
            }
            await Task.Yield();
        }
        if (remaining != 0) throw new InvalidOperationException("The content changed while the snapshot was written.");
        yield return new SnapshotResponse { Blob = ByteString.CopyFrom(hash.GetHashAndReset()) };
    }

    /// <summary>Yields the pages after the preamble. Each part is valid until the next one is requested.</summary>
    private IEnumerable<ReadOnlyMemory<byte>> Pages()
    {
        using var buffer = new MemoryStream();
        var (writer, buckets) = (new BoltWriter(buffer), new List<BoltEntry>());
        var newest = 1L;
        foreach (var name in Buckets)
        {
            foreach (var entry in name == Keys ? Records() : name == Meta ? Limits() : Unsorted(name).Order(ByKey))
            {
                writer.Add(entry);
                if (buffer.Length < BlobBytes) continue;
                yield return buffer.GetBuffer().AsMemory(0, (int)buffer.Length);
                buffer.SetLength(0);
            }
            buckets.Add(BoltWriter.Bucket(name, writer.FinishTree()));
        }
        buckets.ForEach(writer.Add);
        (_root, _pages) = (writer.FinishTree(), writer.Pages);
        yield return buffer.GetBuffer().AsMemory(0, (int)buffer.Length);

        IEnumerable<BoltEntry> Records()
        {
            var sub = -1L;
            foreach (var record in content.Records)
            {
                (sub, newest) = (record.ModRevision == newest ? sub + 1 : 0, record.ModRevision);
                var stored = record.Version == 0 ? new KeyValue { Key = record.Key } : record;
                yield return new(RevisionKey(newest, sub, isDeletion: record.Version == 0), stored.ToByteArray());
            }
        }

        // If the newest revision has no write, store it as the compaction revision. The file has no other way to record
        // it, because etcd resumes at the revision of its last write or its compaction, whichever is higher.
        IEnumerable<BoltEntry> Limits() =>
            (newest < content.Revision ? content.Revision : content.Compaction) is > 0 and var oldest
                ? [new(FinishedCompaction, RevisionKey(oldest)), new(ScheduledCompaction, RevisionKey(oldest))] : [];
    }

    /// <summary>Returns the entries of a bucket whose content is in memory.</summary>
    private IEnumerable<BoltEntry> Unsorted(byte[] bucket)
    {
        var accounts = content.Accounts;
        if (bucket == Leases) return content.Leases.Select(lease => Entry(BigEndian((ulong)lease.Id), lease));
        if (bucket == Users) return accounts.Users.Select(user => Entry(Encoding.UTF8.GetBytes(user.Name), user));
        if (bucket == Roles) return accounts.Roles.Select(role => Entry(Encoding.UTF8.GetBytes(role.Name), role));
        byte[] enabled = [accounts.IsEnabled ? (byte)1 : (byte)0];
        return bucket == SnapshotSchema.Auth
            ? [new(AuthEnabled, enabled), new(AuthRevision, BigEndian(accounts.Revision))] : [];
    }

    private static BoltEntry Entry(byte[] key, IMessage value) => new(key, value.ToByteArray());

    private static byte[] BigEndian(ulong number)
    {
        var bytes = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64BigEndian(bytes, number);
        return bytes;
    }
}
