using System.Text.Json;
using KvStore.Node;
using KvStore.Node.Measures;
using KvStore.Node.Time;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Access;
using KvStore.Server.Requests;
using KvStore.Server.Stalls;
using KvStore.Server.Telemetry;
using KvStore.StateMachine.CrossRange;
using PartKind = KvStore.StateMachine.Protos.Commands.PartKind;

namespace KvStore.Server.Diagnostics.Slow;

/// <summary>Implements Diagnostics.Slow from this node's in-memory records.</summary>
internal sealed class SlowReports(KvNode node, SlowCalls slow, SlowSyncs syncs, StallMonitor stalls, AccessGate gate,
    ITimeSource time)
{
    private const int HeldLocksMax = 20;

    public SlowResponse Read(RequestContext context)
    {
        var names = new KeyVisibilityFilter(gate, context.Caller, context.MethodName, node.Map);
        var ((calls, count), owners, threshold) = (slow.History.Read(), node.LockOwners.Read(), slow.HistoryLimit);
        var response = new SlowResponse
        {
            ThresholdMs = (uint)(threshold?.TotalMilliseconds ?? 0), SlowCalls = (ulong)count,
            Calls = { calls.Select(call => RecordOf(call, names)) },
            HeldLocks = { threshold is { } held ? HeldLocks(held, names) : [] },
            Owners = { owners.Select(owner => OwnerOf(IdOf(owner.Id), owner.Origin)) },
        };
        // The ages are computed last, because the caller interprets them relative to the time of the response.
        var now = time.Now;
        foreach (var (call, record) in calls.Zip(response.Calls)) record.AgeUs = Microseconds(now - call.End);
        // Syncs that were slow only because the process was paused must not be blamed on the disk.
        var periods = syncs.Read(now).Where(period =>
            period.IsRunning || !stalls.Explains(now - period.End, period.End - period.Begin, period.Longest));
        response.Syncs.Add(periods.Select(period => new SlowSyncRecord
        {
            AgeUs = Microseconds(now - period.End), PeriodUs = Microseconds(period.End - period.Begin),
            Syncs = (uint)period.Syncs, LongestUs = Microseconds(period.Longest), Running = period.IsRunning,
        }));
        return response;
    }

    private SlowCallRecord RecordOf(SlowCallEntry kept, KeyVisibilityFilter names)
    {
        var (call, group) = (kept.Call, kept.Call.Range?.Group ?? default(GroupId));
        var replicas = call.MaySpanGroups ? null : node.Map?.Find(group)?.Replicas;
        return new SlowCallRecord
        {
            Operation = call.Operation, BatchSize = (uint)call.BatchSize, Key = names.OfKey(kept.Key),
            User = call.Origin.User, Client = CallOrigins.AddressOf(call.Origin.Client),
            Error = kept.Error is { } code ? JsonNamingPolicy.SnakeCaseUpper.ConvertName(code.ToString()) : "",
            Group = group.Value, ReplicaNodes = { (replicas ?? []).Select(replica => replica.Node.Value) },
            QueueUs = Of(CallStage.Queue), LockWaitUs = Of(CallStage.LockWait), SyncUs = Of(CallStage.Sync),
            ReplicationUs = Of(CallStage.Replication), ApplyUs = Of(CallStage.Apply), OtherUs = Of(CallStage.Other),
            Lock = kept.Lock is not var (conflict, key) ? null : new ReportedLock
            {
                Kind = NameOf(conflict.Kind), Id = conflict.Kind is null ? "" : IdOf(conflict.Holder),
                Key = names.OfKey(key), Owner = conflict.Owner is { } owner ? OwnerOf("", owner) : null,
            },
        };

        ulong Of(CallStage stage) => Microseconds(kept.Stages[(int)stage]);
    }

    private IEnumerable<ReportedLock> HeldLocks(TimeSpan threshold, KeyVisibilityFilter names) =>
        (from replica in node.LedReplicas
         let now = replica.GroupTimeAt(time.Now)
         from part in replica.Machine?.Parts.Open?.All ?? []
         where now > part.PreparedAt + Microseconds(threshold)
         orderby now - part.PreparedAt descending
         select new ReportedLock
         {
             Kind = NameOf(part.Kind), Id = IdOf(part.Id), HeldUs = now - part.PreparedAt,
             Key = names.OfKey(TruncatedKey.Of(part.Locks.Keyspace, part.Locks.FirstKey.Span)),
         }).Take(HeldLocksMax);

    private static LockOwner OwnerOf(string id, CallOrigin origin) =>
        new() { Id = id, User = origin.User ?? "", Client = CallOrigins.AddressOf(origin.Client) };

    /// <summary>
    /// Formats the id of a transaction attempt. If the attempt has no coordinator, the id's term field holds a node id
    /// and is printed as such.
    /// </summary>
    private static string IdOf(AttemptId id) => id.Coordinator == Node.Transactions.AttemptIds.NoCoordinator
        ? FormattableString.Invariant($"n{id.Term}.{id.Counter}") : id.ToString();

    private static string NameOf(PartKind? kind) => kind switch
    {
        null => "turn",
        PartKind.Reservation => "reservation",
        PartKind.Snapshot => "snapshot",
        _ => "transaction",
    };

    private static ulong Microseconds(TimeSpan duration) => (ulong)Math.Max(0, duration.TotalMicroseconds);
}
