using System.Buffers;
using System.Runtime.InteropServices;
using System.Text;
using Google.Protobuf;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Server.Access;
using KvStore.Server.Batches;
using KvStore.Server.Forwarding;
using KvStore.Server.Session;
using KvStore.Shared.Wire;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Users;
using KeyBounds = KvStore.Storage.Engine.KeyBounds;

namespace KvStore.Server.Guards;

/// <summary>Authorizes the batches of one session. It parses them with the same code that executes them.</summary>
internal sealed class BatchAccess(AccessGate gate, RangeResolver ranges, Caller caller)
{
    private const uint OperationsTag = 5 << 3 | WireReader.LengthDelimited;
    /// <summary>
    /// The maximum number of operations for which a denied batch is checked operation by operation. A larger batch,
    /// which the SDK never sends, is refused as a whole.
    /// </summary>
    private const int FilteredOperationsMax = 1 << 17;

    /// <summary>
    /// A user's outdated <see cref="HiddenBounds"/> can send a key to the wrong range. The range's own errors would not
    /// make the client reload its map.
    /// </summary>
    private static readonly NodeError Misrouted = new(NodeErrorCode.EpochNotMatch,
        "route: the range does not contain all keys of the batch; refresh the cluster map");

    /// <summary>The access request of the batch or operation that was checked last.</summary>
    private readonly AccessRequest _access = new(RawMessages.Session.FullName, Scope.Keys);
    /// <summary>Whether the user table has been refreshed since the current request arrived.</summary>
    private bool _refreshed;

    /// <summary>
    /// True if the last batch is still undecided and must be submitted again after <see cref="RefreshAsync"/>.
    /// </summary>
    public bool AwaitsUsers { get; private set; }

    /// <summary>The refused parts of the last batch, each with its error.</summary>
    public List<(BatchHeader Part, NodeError Error)> Refused { get; } = [];

    public void BeginRequest() => _refreshed = false;

    public ValueTask RefreshAsync(CancellationToken cancellationToken)
    {
        (_refreshed, AwaitsUsers) = (true, false);
        return gate.RefreshAsync(cancellationToken);
    }

    /// <summary>Removes the refused operations from the batch. Returns false if nothing is to be executed.</summary>
    public bool Admit(ref ReadOnlyMemory<byte> batch, ref BatchHeader header)
    {
        Refused.Clear();
        var refusal = Check(batch, header);
        AwaitsUsers = refusal is not null && !_refreshed;
        if (AwaitsUsers) return false;
        if (refusal?.Code == NodeErrorCode.PermissionDenied && header.Count is > 1 and <= FilteredOperationsMax)
        {
            batch = RemoveRefused(batch, header);
            header = BatchHeader.Read(batch.Span);
            if (header.Count == 0) return false;
            refusal = Check(batch, header);
        }
        return Conclude(header, refusal);
    }

    /// <summary>Returns the reason for refusing the batch as a whole, or null if it is allowed.</summary>
    private NodeError? Check(ReadOnlyMemory<byte> batch, in BatchHeader header)
    {
        _access.Keys.Clear();
        (_access.Scope, _access.SessionUser, _access.Keyspace) = (Scope.Keys, null, null);
        (_access.Operations, _access.Bytes) = (header.Count, batch.Length);
        var isMisrouted = false;
        try
        {
            var range = ranges.Find(header.Range, header.Epoch);
            var keys = new KeyAccessBuilder(_access, ranges.KeyspaceOf(range));
            if (header.HasWrites) AddWrites(keys, batch, range.Keys, out isMisrouted);
            else
            {
                AddReads(keys, batch, header);
                isMisrouted = HasGetOutside(range.Keys);
            }
        }
        catch (Exception e) when (e is NodeException or InvalidProtocolBufferException)
        {
            return SessionReads.ErrorOf(e);
        }
        return gate.Check(caller, _access) ?? (isMisrouted && gate.ViewOf(caller).IsOfUser ? Misrouted : null);
    }

    /// <summary>
    /// Audits the result of the last <see cref="Check"/> and applies the rate limit. Returns false on a refusal.
    /// </summary>
    private bool Conclude(in BatchHeader header, NodeError? refusal)
    {
        if (gate.Conclude(caller, _access, refusal) is not { } error) return true;
        Refused.Add((header, error));
        return false;
    }

    /// <summary>
    /// Returns the batch without its refused operations. A client combines the operations of many callers into one
    /// batch, so one refusal must not fail the others. The remaining batch must be checked again.
    /// </summary>
    private ReadOnlyMemory<byte> RemoveRefused(ReadOnlyMemory<byte> batch, in BatchHeader header)
    {
        var route = new Batch { Route = new Route { RangeId = header.Range, Epoch = header.Epoch } }.ToByteArray();
        var remaining = new ArrayBufferWriter<byte>(batch.Length);
        var reader = new WireReader(batch.Span);
        for (var start = 0; reader.TryReadTag(out var tag); start = reader.Position)
        {
            reader.Skip(tag);
            var field = batch.Span[start..reader.Position];
            if (tag != OperationsTag || Passes([.. route, .. field])) remaining.Write(field);
        }
        return remaining.WrittenMemory;

        bool Passes(byte[] single)
        {
            var one = BatchHeader.Read(single);
            return Check(single, one) is not { } refusal || Conclude(one, refusal);
        }
    }

    private void AddWrites(KeyAccessBuilder keys, ReadOnlyMemory<byte> batch, KeyBounds range, out bool isMisrouted)
    {
        isMisrouted = false;
        var view = RangeCommandsView.Read(batch.Span);
        KeyAccessBuilder.Session(_access, view.Session);
        foreach (var command in view.Commands)
        {
            if (command.Fence.IsPresent)
                KeyAccessBuilder.Lock(_access, KeyPermissions.Write, Encoding.UTF8.GetString(command.Fence.Lock));
            var key = PartOf(batch, command.Key);
            var earlierKeys = _access.Keys.Count;
            switch (command.Kind)
            {
                case CommandKind.Put: keys.Put(key); break;
                case CommandKind.Delete: keys.Delete(key); break;
                case CommandKind.CompareAndSwap: keys.CompareAndSwap(key); break;
                case CommandKind.Increment: keys.Increment(key); break;
                case CommandKind.Transaction:
                    keys.Transaction(TransactionRequest.Parser.ParseFrom(command.Transaction));
                    break;
                case CommandKind.Load:
                    foreach (var put in command.Puts) keys.Put(PartOf(batch, CommandView.ReadPut(put).Key));
                    break;
                case CommandKind.None: break; // Validation rejects such a batch later.
                default: _access.Scope = Scope.Denied; break;
            }
            isMisrouted |= IsOutside(range, CollectionsMarshal.AsSpan(_access.Keys)[earlierKeys..], command.Kind);
        }
    }

    /// <summary>A transaction may have further keys in other ranges, and so may a load after its first key.</summary>
    private static bool IsOutside(KeyBounds range, ReadOnlySpan<KeyAccess> keys, CommandKind kind)
    {
        // Validation reports a missing key.
        if (keys.IsEmpty || (keys[0].Key.IsEmpty && keys[0].End is null)) return false;

        foreach (ref readonly var key in kind == CommandKind.Transaction ? keys : keys[..1])
            if (range.Contains(key.Key.Span)) return false;
        return true;
    }

    private bool HasGetOutside(KeyBounds range)
    {
        foreach (ref readonly var key in CollectionsMarshal.AsSpan(_access.Keys))
            if (key.End is null && !key.Key.IsEmpty && !range.Contains(key.Key.Span)) return true;
        return false;
    }

    private void AddReads(KeyAccessBuilder keys, ReadOnlyMemory<byte> batch, in BatchHeader header)
    {
        if (SessionReads.Plain(batch.Span, header))
        {
            foreach (var get in new GetSequence(batch.Span)) keys.Get(PartOf(batch, get.Key));
            return;
        }
        foreach (var operation in Batch.Parser.ParseFrom(batch.Span).Operations)
        {
            switch (operation.OperationCase)
            {
                case Operation.OperationOneofCase.Get: keys.Get(operation.Get.Key.Memory); break;
                case Operation.OperationOneofCase.Scan: keys.Scan(operation.Scan); break;
                case Operation.OperationOneofCase.OpenSession or Operation.OperationOneofCase.None: break;
                default: _access.Scope = Scope.Denied; break;
            }
        }
    }

    private static ReadOnlyMemory<byte> PartOf(ReadOnlyMemory<byte> batch, ReadOnlySpan<byte> part) =>
        batch.Span.Overlaps(part, out var start) ? batch.Slice(start, part.Length) : part.ToArray();
}
