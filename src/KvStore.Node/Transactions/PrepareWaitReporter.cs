using Google.Protobuf;
using KvStore.Node.Measures;
using KvStore.Node.Peer;
using KvStore.Shared.Wire;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Entries;

namespace KvStore.Node.Transactions;

/// <summary>
/// Tells the caller of a Prepare how long it waited for locks. The group's leader appends that to the result after
/// apply, as a field that nodes of earlier releases ignore.
/// </summary>
internal static class PrepareWaitReporter
{
    private const uint Tag = PartResultTrailer.WaitFieldNumber << 3 | WireReader.LengthDelimited;

    public static CommandResult Append(in CommandResult result, TimeSpan waited, LockConflict? conflict)
    {
        var wait = new PrepareWait { WaitedUs = (ulong)waited.TotalMicroseconds };
        if (conflict is { Kind: { } kind })
            (wait.Key, wait.Holder, wait.HolderKind) =
                (UnsafeByteOperations.UnsafeWrap(conflict.Key), conflict.Holder.ToRecord(), kind);
        return result with
        {
            Response = [.. result.Response ?? [], .. new PartResultTrailer { Wait = wait }.ToByteArray()],
        };
    }

    /// <summary>Returns the lock wait of a successful Prepare, which is zero if the result names none.</summary>
    public static CallStages Read(in CommandResult result, KeyspaceId keyspace)
    {
        var waits = new RepeatedFieldEnumerator(result.Response, Tag);
        if (!waits.MoveNext()) return default;
        var wait = PrepareWait.Parser.ParseFrom(waits.Current);
        return new CallStages
        {
            LockWait = TimeSpan.FromMicroseconds((long)wait.WaitedUs),
            Conflict = wait.Holder is null
                ? null : new LockConflict(keyspace, wait.Key.Memory, wait.HolderKind, AttemptId.From(wait.Holder)),
        };
    }
}
