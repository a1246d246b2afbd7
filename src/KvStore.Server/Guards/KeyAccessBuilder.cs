using Google.Protobuf;
using KvStore.Protocol.V1;
using KvStore.Server.Access;
using KvStore.Server.Keys;
using KvStore.StateMachine.Locks;
using KvStore.StateMachine.Sessions;
using KvStore.StateMachine.Users;
using KeyBounds = KvStore.Storage.Engine.KeyBounds;

namespace KvStore.Server.Guards;

/// <summary>
/// Adds the keys that operations read and write in one keyspace to an access request, regardless of the API that they
/// came through. An operation counts as a read if its response reveals stored values or the number of keys.
/// </summary>
internal readonly struct KeyAccessBuilder(AccessRequest access, string keyspace)
{
    private const string LockKeyspace = "system";

    public void Get(ReadOnlyMemory<byte> key) => Add("get", KeyPermissions.Read, key);

    public void Put(ReadOnlyMemory<byte> key) => Add("put", KeyPermissions.Write, key);

    public void Load(LoadRequest load)
    {
        foreach (var put in load.Puts) Put(put.Key.Memory);
    }

    public void Delete(ReadOnlyMemory<byte> key) => Add("delete", KeyPermissions.Write, key);

    public void CompareAndSwap(ReadOnlyMemory<byte> key) => Add("compare-and-swap", KeyPermissions.ReadWrite, key);

    public void Increment(ReadOnlyMemory<byte> key) => Add("increment", KeyPermissions.ReadWrite, key);

    public void Watch(ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end) =>
        Add("watch", KeyPermissions.Read, start, end);

    /// <summary>
    /// Adds the requested interval, and the keys that follow from the resume position, which the caller may have
    /// forged. Both are compared with range bounds, so a key without permission would reveal a hidden bound.
    /// </summary>
    public void Scan(ScanRequest scan)
    {
        Add("scan", KeyPermissions.Read, scan.Start, scan.End);
        if (scan.Resume.IsEmpty) return;

        var position = ScanPosition.Of(scan);
        var requested = new KeyBounds(scan.Start.Memory, scan.End.Memory);
        if (!position.Key.IsEmpty && requested.Contains(position.Key.Span)) return;

        // Even if it leaves nothing to read, the position selects the range that answers.
        var (start, end) = position.RestOf(scan);
        Add("scan", KeyPermissions.Read, start, end);
        if (!position.Key.IsEmpty) Add("scan", KeyPermissions.Read, position.Key, position.Key);
    }

    /// <summary>
    /// Requires read and write permission on all keys, because a compaction discards history for every reader of the
    /// keyspace.
    /// </summary>
    public void Compact() => Add("compact", KeyPermissions.ReadWrite, ByteString.Empty, ByteString.Empty);

    /// <summary>
    /// Adds the keys of both branches, including nested transactions. Users of an etcd keyspace follow etcd's rules,
    /// under which a write needs read permission only if it returns the previous entries.
    /// </summary>
    public void Transaction(TransactionRequest transaction, CallerKind caller = CallerKind.Anonymous)
    {
        var isStrict = caller != CallerKind.EtcdUser;
        // Require some permission in the keyspace, because even a transaction without keys returns the keyspace's
        // revision.
        access.Keyspace = keyspace;
        foreach (var compare in transaction.Compares)
        {
            // A condition on an index depends on all records of the prefix that its key names.
            if (compare.HasIndexUnchanged)
                Prefix("compare", KeyPermissions.Read, compare.Key.Span is [0] ? ByteString.Empty : compare.Key);
            else Add("compare", KeyPermissions.Read, compare.Key, compare.HasEnd ? compare.End : null);
        }
        foreach (var operation in transaction.Success.Concat(transaction.Failure))
        {
            if (operation.Get is { } get) Add("get", KeyPermissions.Read, get.Key, get.HasEnd ? get.End : null);
            else if (operation.Put is { Update: not null } update) Update(update);
            else if (operation.Put is { } put)
                Add("put", put.ReturnPrevious || put.HasIncrement || (isStrict && (put.KeepValue || put.KeepLease))
                    ? KeyPermissions.ReadWrite : KeyPermissions.Write, put.Key.Memory);
            else if (operation.Delete is { } delete)
                Add("delete", delete.ReturnPrevious || (isStrict && delete.HasEnd)
                    ? KeyPermissions.ReadWrite : KeyPermissions.Write, delete.Key, delete.HasEnd ? delete.End : null);
            else if (operation.Transaction is { } nested) Transaction(nested, caller);
        }
    }

    /// <summary>
    /// Adds read access to the snapshot's intervals in each of its keyspaces, or to all keys if it has no intervals.
    /// </summary>
    public static void Snapshot(AccessRequest access, SnapshotRequest snapshot)
    {
        foreach (var keys in SnapshotService.KeyspacesOf(snapshot).Select(name => new KeyAccessBuilder(access, name)))
        {
            if (snapshot.Intervals.Count == 0)
                keys.Add("snapshot", KeyPermissions.Read, ByteString.Empty, ByteString.Empty);
            foreach (var interval in snapshot.Intervals)
                keys.Add("snapshot", KeyPermissions.Read, interval.Key, interval.HasEnd ? interval.End : null);
        }
    }

    /// <summary>Adds read access to the intervals, or to all keys if there are none.</summary>
    public void Measure(IReadOnlyCollection<KeyInterval> intervals)
    {
        if (intervals.Count == 0) Prefix("measure", KeyPermissions.Read, ByteString.Empty);
        foreach (var interval in intervals)
            Add("measure", KeyPermissions.Read, interval.Key, interval.HasEnd ? interval.End : null);
    }

    /// <summary>Adds write access to the intervals, because reserving them blocks other writers.</summary>
    public void Reserve(IEnumerable<KeyInterval> intervals)
    {
        foreach (var interval in intervals)
            Add("reserve", KeyPermissions.ReadWrite, interval.Key, interval.HasEnd ? interval.End : null);
    }

    /// <summary>
    /// Adds the keys of a request for a turn, which is the right to update a contended key next. A turn delays other
    /// transactions on that key, and reveals the values of the pending keys.
    /// </summary>
    public void TakeTurn(TakeTurnRequest turn)
    {
        Add("take-turn", KeyPermissions.ReadWrite, turn.Key.Memory);
        foreach (var key in turn.PendingKeys) Get(key.Memory);
    }

    /// <summary>
    /// Adds access to a lock, which is checked as access to the key that stores the lock. A write that carries the
    /// lock's fencing token also needs write permission on that key. The reason is that such a write can delay other
    /// users of the lock: the next grant must wait for the Raft group that received the write.
    /// </summary>
    public static void Lock(AccessRequest access, KeyPermissions rights, string name) =>
        access.Keys.Add(new KeyAccess(KeyAccess.LockOperation, rights, LockKeyspace, LockKeys.KeyOf(name)));

    /// <summary>Adds access to all keys that begin with a prefix, such as the records of an index.</summary>
    public void Prefix(string operation, KeyPermissions rights, ByteString prefix) =>
        Add(operation, rights, prefix.Memory, KeyBounds.Prefix(prefix.Span).End);

    public static void Session(AccessRequest access, SessionId session) =>
        access.SessionUser = session.IsNone ? null : session.User;

    /// <summary>
    /// Adds read and write access to the key of an atomic update. A numbered put, which creates keys from a prefix and
    /// a counter, also needs access to the whole prefix, because its keys are unknown until it is applied.
    /// </summary>
    private void Update(TransactionPut put)
    {
        Add("update", KeyPermissions.ReadWrite, put.Key.Memory);
        if (put.Update.NumberedPut is { } numbered) Prefix("numbered put", KeyPermissions.ReadWrite, numbered.Prefix);
    }

    private void Add(string operation, KeyPermissions rights, ByteString key, ByteString? end) =>
        Add(operation, rights, key.Memory, end?.Memory);

    private void Add(string operation, KeyPermissions rights, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte>? end =
        null) =>
        access.Keys.Add(new KeyAccess(operation, rights, keyspace, key, end));
}
