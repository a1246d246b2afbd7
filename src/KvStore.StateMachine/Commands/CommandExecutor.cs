using System.Buffers.Text;
using KvStore.Raft;
using KvStore.Shared.Updates;
using KvStore.Shared.Versions;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Expiry;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Locks;
using KvStore.StateMachine.Migration;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Refusals;
using KvStore.StateMachine.Standby;
using KvStore.StateMachine.Transactions;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Commands;

/// <summary>
/// Executes one command on one range as a separate write transaction. The range's revision grows by one if the command
/// changes anything. Each put of a load counts as a separate command. The caller has already checked range ownership
/// and the client session.
/// </summary>
internal sealed class CommandExecutor(RecordWriter records, LeaseAttachments leases, FenceGuard fences,
    PreparedTransactionTable parts, TransactionExecutor transactions, EntryWriter entries, EntryContext entry)
{
    /// <summary>The maximum length of a long in decimal: 19 digits and a sign.</summary>
    private const int LongBytesMax = 20;
    private const uint OnlyRecord = 0;

    public CommandResult Execute(HostedRange range, in CommandView command) =>
        RefusedWrites.DisturbsRestore(entry.Role, command)
            ? RefusedWrites.DuringRestore(entry, range.Revision) : Run(range, command);

    /// <summary>Returns the result of a CompareAndSwap whose comparison has failed.</summary>
    public static CommandResult Mismatch(HostedRange range, ReadOnlySpan<byte> key, ulong now)
    {
        KeyValue? current = range.Store.TryReadNewest(key, out var found) ? found : null;
        return new CommandResult(CommandStatus.Mismatch, range.Revision)
        {
            Current = current, RemainingTtlMilliseconds = KeyTtl.RemainingMilliseconds(current?.Deadline ?? 0, now),
        };
    }

    /// <summary>Executes a command or one put of a load. Such a put has no fence of its own.</summary>
    private CommandResult Run(HostedRange range, in CommandView command)
    {
        // A new kind of command is proposed only after every node of the cluster supports it. An unknown command
        // therefore means that this replica's release is too old to continue.
        Invariant.That(command.Kind != CommandKind.None, "the command is known to this version");
        if (range.IsMigrating) return MigrationCommands.Closed(entry);
        if (range.Descriptor.Keyspace.IsIndex)
            return entry.Refuse(
                CommandStatus.InvalidArgument, range.Revision, new(RefusalCode.WriteToIndex, range.Descriptor.Id));
        if (RefusedWrites.Check(entry, command, range.Revision) is { } closed) return closed;
        if (RefusedWrites.CheckRead(entry, range.Descriptor.Keyspace) is { } loading) return loading;
        if (command.Fence.IsPresent && fences.Check(range, command.Fence) is { } refused) return refused;
        if (command.Kind == CommandKind.Transaction) return transactions.Execute(range, command);
        if (command.Kind == CommandKind.Load) return Load(range, command);
        if (command.Key.IsEmpty || IsTooLong(range, command.Key) || !range.Descriptor.Contains(command.Key)
            || (command.Ttl.IsPresent && command.Ttl.Refusal(command.Lease) is not null))
            return new CommandResult(CommandStatus.InvalidArgument, range.Revision);
        if (!parts.IsEmpty && parts.FindHolder(range.Descriptor.Keyspace, command.Key) is { } holder)
            return CommandResult.LockedBy(holder.Number);
        return command.Kind switch
        {
            CommandKind.Put when leases.RefusalIfClosing(command.Lease) is { } closing =>
                entry.Refuse(CommandStatus.ResourceExhausted, range.Revision, closing),
            CommandKind.Put when leases.Check(range, command.Key, command.Lease) is var refusal
                and not CommandStatus.Ok => new CommandResult(refusal, range.Revision),
            CommandKind.Put =>
                Put(range, command.Key, command.Value, command.Ttl, command.Lease, version: command.Version),
            CommandKind.Delete => Delete(range, command.Key),
            CommandKind.CompareAndSwap => CompareAndSwap(range, command),
            _ => Increment(range, command.Key, command.Delta, command.Ttl),
        };
    }

    /// <summary>Applies the puts up to the first one that fails. A failed result means that nothing changed.</summary>
    private CommandResult Load(HostedRange range, in CommandView load)
    {
        var applied = 0;
        foreach (var put in load.Puts)
        {
            var result = Run(range, CommandView.ReadPut(put));
            if (result.Status == CommandStatus.Ok) applied++;
            else if (applied == 0) return result;
            else break;
        }
        return new CommandResult(CommandStatus.Ok, range.Revision) { Count = applied };
    }

    private bool IsTooLong(HostedRange range, ReadOnlySpan<byte> key) => key.Length > CommandLimits.KeyBytesMax
        && key.Length > CommandLimits.Frozen(range.Descriptor.IsEtcd, entry.ClusterVersion).LongestKey;

    private CommandResult Put(HostedRange range, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, TtlRequest ttl,
        ulong lease = LeaseAttachments.None, ulong version = 0, CommandResult success = default)
    {
        if (!entry.Keyspaces.AllowsPut(range, key, value.Length))
            return new CommandResult(CommandStatus.QuotaExceeded, range.Revision);
        if (entry.Indexes.Covers(range.Descriptor.Keyspace, key)
            && WriteEntries(range, key, value, CommandKind.Put) is { } refused)
            return refused;
        var revision = range.Revision.Next;
        var before = ttl.Keep && range.Store.TryGetNewest(key, out var state) ? state.Deadline : 0;
        records.Put(range, key, value, revision, OnlyRecord, lease, version, ttl.Deadline(before, entry.KeyTime));
        range.Advance(revision);
        return success with { Status = CommandStatus.Ok, Revision = revision };
    }

    private CommandResult Delete(HostedRange range, ReadOnlySpan<byte> key)
    {
        if (entry.Indexes.Covers(range.Descriptor.Keyspace, key)
            && WriteEntries(range, key, default, CommandKind.Delete) is { } refused)
            return refused;
        var revision = range.Revision.Next;
        if (!records.Delete(range, key, revision, OnlyRecord))
            return new CommandResult(CommandStatus.Ok, range.Revision);
        range.Advance(revision);
        return new CommandResult(CommandStatus.Ok, revision) { Existed = true };
    }

    /// <summary>Writes the entries for a put or delete that is about to happen, or returns its refusal.</summary>
    private CommandResult? WriteEntries(HostedRange range, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value,
        CommandKind write)
    {
        try
        {
            var planner = new IndexPlanner(entry);
            if (write == CommandKind.Put) planner.Put(range, key, value);
            else planner.Delete(range, key);
            entries.WriteAll(range.Descriptor.Keyspace, planner.ToMessages(), repair: null);
            return null;
        }
        catch (TransactionRefusedException e)
        {
            return entry.Refuse(e.Status, range.Revision, e.OfWholeTransaction);
        }
    }

    private CommandResult CompareAndSwap(HostedRange range, in CommandView command)
    {
        if (command.HasExpected && command.HasExpectedModRevision)
            return new CommandResult(CommandStatus.InvalidArgument, range.Revision);
        if (!Matches(range, command)) return Mismatch(range, command.Key, entry.KeyTime);
        if (command.HasValue)
            return Put(range, command.Key, command.Value, command.Ttl, success: new() { Succeeded = true });
        var deleted = Delete(range, command.Key);
        return deleted with { Succeeded = deleted.Status == CommandStatus.Ok };
    }

    private static bool Matches(HostedRange range, in CommandView command)
    {
        if (command.HasExpected)
            return range.Store.TryReadNewest(command.Key, out var found)
                && found.Value.Span.SequenceEqual(command.Expected);
        var exists = range.Store.TryGetNewest(command.Key, out var state);
        if (!command.HasExpectedModRevision || command.ExpectedModRevision == 0) return !exists;
        return exists && state.Modified.Value == command.ExpectedModRevision;
    }

    private CommandResult Increment(HostedRange range, ReadOnlySpan<byte> key, long delta, TtlRequest ttl)
    {
        long before = 0;
        if (range.Store.TryReadNewest(key, out var found) && !DecimalInteger.TryParse(found.Value.Span, out before))
            return new CommandResult(CommandStatus.NotANumber, range.Revision) { Current = found };
        if (!DecimalInteger.TryAdd(before, delta, out var after))
            return new CommandResult(CommandStatus.NotANumber, range.Revision) { Current = found };
        Span<byte> digits = stackalloc byte[LongBytesMax];
        Invariant.That(Utf8Formatter.TryFormat(after, digits, out var length));
        var keepsLease = ttl is { Keep: true, Milliseconds: 0 }
            && ClusterFeature.LeasedCounters.IsEnabledAt(entry.ClusterVersion);
        var lease = keepsLease ? found.Lease : LeaseAttachments.None;
        return Put(range, key, digits[..length], ttl, lease, success: new() { Sum = after });
    }
}
