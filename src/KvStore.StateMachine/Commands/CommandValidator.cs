using System.Globalization;
using System.Text;
using KvStore.Shared.Wire;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Locks;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Sessions;
using KvStore.StateMachine.Transactions;

namespace KvStore.StateMachine.Commands;

/// <summary>
/// Validates a caller's serialized commands before they are proposed (docs/reference/limits.md), without deserializing
/// the batch. The input is a <c>kvstore.statemachine.RangeCommands</c>, of which <c>kvstore.v1.Batch</c> is a superset.
/// Unknown fields are rejected instead of ignored: the bytes go into the log unchanged, and a newer replica could act
/// on a field that an older replica ignores.
/// </summary>
public static class CommandValidator
{
    private const uint GetField = 2, ScanField = 7, OpenSessionField = 8, KeyspaceField = 1;

    /// <summary>
    /// A larger transaction is not kept in parsed form, because the write queues count only its serialized size.
    /// </summary>
    private const int KeptTransactionBytesMax = 8 << 10;

    /// <summary>The properties of the commands that decide how they are admitted and proposed.</summary>
    [Flags]
    private enum Features
    {
        None = 0, AcrossRanges = 1, Value = 2, Turn = 4, IntervalDelete = 8, Index = 16, Version = 32,
    }

    /// <returns>Null if the commands are valid.</returns>
    /// <param name="colocation">The colocation rule of the range that the caller named. If it is null, the rule is not
    /// known here, and only apply checks colocation.</param>
    public static CommandRefusal? Check(ReadOnlyMemory<byte> rangeCommands, CommandLimits limits,
        out ValidatedCommands validated, Colocation? colocation = null)
    {
        ArgumentNullException.ThrowIfNull(limits);
        validated = default;
        if (rangeCommands.Length > limits.LargestBatch)
            return TooLong("the batch", rangeCommands.Length, limits.LargestBatch);
        var batch = RangeCommandsView.Read(rangeCommands.Span);
        if (batch.Malformed) return Invalid("the batch is not well-formed protobuf");
        if (batch.UnknownField != 0) return Unknown("the batch", batch.UnknownField);
        if (batch.Count == 0) return Invalid("operations: the batch is empty");
        var i = 0;
        List<WriteFence>? fences = null;
        SortedSet<LeaseId>? leases = null;
        Transaction? first = null;
        var (onlyStore, features) = (true, Features.None);
        foreach (var command in batch.Commands)
        {
            if (CheckKind(command, i) is { } unknown) return unknown;
            if (CheckCommand(command, i, batch.Session, limits, colocation, ref leases, ref features, ref first)
                is { } error)
                return error with { Operation = i };
            onlyStore &= command.Kind is CommandKind.Put or CommandKind.Delete or CommandKind.Load;
            if (command.Kind is CommandKind.Put or CommandKind.Increment || command.HasValue)
                features |= Features.Value;
            if (command.Fence.IsPresent) AddFence(ref fences, command.Fence);
            if (command.Lease != 0) (leases ??= []).Add(new LeaseId(command.Lease));
            i++;
        }
        validated = new ValidatedCommands(rangeCommands, batch.Route, batch.Session, batch.Count)
        {
            Fences = fences,
            Leases = leases?.ToList(),
            HasOnlyBlindWrites = onlyStore,
            AcrossRanges = (features & Features.AcrossRanges) != 0,
            StoresValues = (features & Features.Value) != 0,
            UsesTurn = (features & Features.Turn) != 0,
            DeletesIntervals = (features & Features.IntervalDelete) != 0,
            UsesIndexes = (features & Features.Index) != 0,
            ParsedTransaction = first,
        };
        return null;
    }

    private static CommandRefusal? CheckKind(scoped in CommandView command, int i) => command.UnknownField switch
    {
        _ when command.Malformed => Invalid(Text($"operations[{i}] is not well-formed protobuf")),
        0 => command.Kind == CommandKind.None ? Invalid(Text($"operations[{i}] contains no operation")) : null,
        GetField or ScanField => Invalid(Text($"operations[{i}] is a read: a batch cannot mix reads and writes")),
        OpenSessionField => Invalid(Text($"operations[{i}].open_session is not allowed in a batch of writes")),
        _ => Unknown(Text($"operations[{i}]"), command.UnknownField),
    };

    private static CommandRefusal? CheckCommand(scoped in CommandView command, int i, SessionId session,
        CommandLimits limits, Colocation? colocation, ref SortedSet<LeaseId>? leases, ref Features features,
        ref Transaction? first)
    {
        if (command.UnknownBodyField != 0) return RefuseField(new(command.Kind), command.UnknownBodyField);
        if (command.Fence.IsPresent && CheckFence(command.Fence) is { } error) return error;
        if (command.Sequence != 0 && session.IsNone)
            return Invalid(Text($"sequence is {command.Sequence}, but the batch names no client session"));
        if (command.Sequence > CounterLimits.ValueMax)
            return Invalid(CounterLimits.Exceeded("sequence", command.Sequence, CounterLimits.ValueMax));
        return command.Kind switch
        {
            CommandKind.Transaction =>
                CheckTransaction(command, i, limits, colocation, ref leases, ref features, ref first),
            CommandKind.Load => CheckLoad(command, limits, ref leases, ref features),
            _ => CheckContent(command, new CommandPath(command.Kind), limits),
        };
    }

    /// <summary>Validates a load, which is a bulk write of many puts.</summary>
    private static CommandRefusal? CheckLoad(scoped in CommandView load, CommandLimits limits,
        ref SortedSet<LeaseId>? leases, ref Features features)
    {
        features |= Features.Value;
        var (path, count) = (new CommandPath(CommandKind.Load), 0);
        var reader = new WireReader(load.Value);
        while (reader.TryReadTag(out var tag))
        {
            if (tag != CommandView.LoadPutsTag) return RefuseField(path, tag >> 3);
            var put = CommandView.ReadPut(reader.ReadBytes());
            var putPath = path with { Put = count++ };
            if (put.Malformed) return Invalid($"{putPath} is not well-formed protobuf");
            if (put.UnknownBodyField != 0) return RefuseField(putPath, put.UnknownBodyField);
            if (CheckContent(put, putPath, limits) is { } error) return error;
            if (put.Lease != 0) (leases ??= []).Add(new LeaseId(put.Lease));
        }
        if (reader.Malformed) return Invalid($"{path} is not well-formed protobuf");
        return count == 0 ? Invalid($"{path}.puts is empty") : null;
    }

    private static CommandRefusal? CheckTransaction(scoped in CommandView command, int i, CommandLimits limits,
        Colocation? colocation, ref SortedSet<LeaseId>? leases, ref Features features, ref Transaction? first)
    {
        try
        {
            TransactionFields.Check(command.Transaction, limits.Dialect);
            var transaction = Transaction.Parser.ParseFrom(command.Transaction);
            TransactionRules.Check(transaction, colocation, limits);
            if (transaction.AcrossRanges) features |= Features.AcrossRanges;
            if (transaction.Turn != 0) features |= Features.Turn;
            Inspect(transaction, ref leases, ref features);
            if (i == 0 && command.Transaction.Length <= KeptTransactionBytesMax) first = transaction;
            return (features & Features.Version) != 0 ? CheckVersions(transaction) : null;
        }
        catch (TransactionRefusedException e)
        {
            return e.OfCommand;
        }
    }

    private static void Inspect(Transaction transaction, ref SortedSet<LeaseId>? leases, ref Features features)
    {
        if (transaction.Compares.Any(compare => compare.HasIndexUnchanged)) features |= Features.Index;
        foreach (var operation in transaction.Success.Concat(transaction.Failure))
        {
            if (operation.Delete is { HasEnd: true }) features |= Features.IntervalDelete;
            if (operation.Put is not null) features |= Features.Value;
            if (operation.Put is { Version: not 0 }) features |= Features.Version;
            if (operation.Put is { Lease: not LeaseAttachments.None } put) (leases ??= []).Add(new LeaseId(put.Lease));
            else if (operation.Transaction is { } nested) Inspect(nested, ref leases, ref features);
        }
    }

    private static CommandRefusal? CheckVersions(Transaction transaction) =>
        transaction.Success.Concat(transaction.Failure).Select(operation => operation switch
        {
            { Transaction: { } nested } => CheckVersions(nested),
            { Put: { Version: not 0, Update: not null } } => Invalid("put: version and update are mutually exclusive"),
            { Put.Version: > CounterLimits.ValueMax and var version } =>
                Invalid(CounterLimits.Exceeded("put.version", version, CounterLimits.ValueMax)),
            _ => null,
        }).FirstOrDefault(refusal => refusal is not null);

    private static CommandRefusal? CheckFence(scoped in FenceView fence)
    {
        if (fence.Lock.IsEmpty) return Invalid("fence.lock is empty");
        if (fence.Lock.Length > LockLimits.NameBytesMax)
            return TooLong("fence.lock", fence.Lock.Length, LockLimits.NameBytesMax);
        if (fence.HasMalformedName) return Invalid("fence.lock is not UTF-8");
        return fence.Token == 0 ? Invalid("fence.token is 0") : null;
    }

    private static void AddFence(ref List<WriteFence>? fences, scoped in FenceView view)
    {
        var fence = new WriteFence(Encoding.UTF8.GetString(view.Lock), view.Token);
        if (fences is null || !fences.Contains(fence)) (fences ??= []).Add(fence);
    }

    private static CommandRefusal? CheckContent(scoped in CommandView command, CommandPath path, CommandLimits limits)
    {
        if (command.Version > CounterLimits.ValueMax)
            return Invalid(CounterLimits.Exceeded($"{path}.version", command.Version, CounterLimits.ValueMax));
        if (command.Key.IsEmpty) return Invalid($"{path}.key is empty");
        if (command.Key.Length > limits.LongestKey)
            return TooLong($"{path}.key", command.Key.Length, limits.LongestKey);
        if (command.Value.Length > limits.ValueBytesMax)
            return TooLong(command.Kind == CommandKind.Put ? $"{path}.value" : $"{path}.new_value",
                command.Value.Length, limits.ValueBytesMax);
        if (command.Expected.Length > limits.ValueBytesMax)
            return TooLong($"{path}.expected", command.Expected.Length, limits.ValueBytesMax);
        if (command.HasExpected && command.HasExpectedModRevision)
            return Invalid($"{path}: expected and expected_mod_revision are mutually exclusive");
        if (!command.Ttl.IsPresent) return null;
        if (command is { Kind: CommandKind.CompareAndSwap, HasValue: false })
            return Invalid($"{path}: ttl_ms and keep_ttl require new_value");
        return command.Ttl.Refusal(command.Lease) is { } reason ? Invalid($"{path}.{reason.Message}") : null;
    }

    private static CommandRefusal RefuseField(CommandPath path, uint field)
    {
        var known = (path.Kind, field) switch
        {
            (_, KeyspaceField) => "keyspace",
            (CommandKind.Put or CommandKind.Load or CommandKind.Increment, 4) or (CommandKind.Delete, 3)
                or (CommandKind.CompareAndSwap, 5) => "route",
            (CommandKind.Put or CommandKind.Load or CommandKind.Increment, 5) or (CommandKind.Delete, 4)
                or (CommandKind.CompareAndSwap, 6) => "write_id",
            (CommandKind.Put or CommandKind.Load, 7) or (CommandKind.Increment, 6) or (CommandKind.Delete, 5)
                or (CommandKind.CompareAndSwap, 8) => "fence",
            _ => null,
        };
        return known is null
            ? Unknown($"{path}", field) : Invalid($"{path}.{known} must not be set on an operation in a batch");
    }

    private static CommandRefusal TooLong(string what, int bytes, int limit) =>
        Invalid(Text($"{what} is {bytes} bytes long; the limit is {limit}"));

    private static CommandRefusal Unknown(string where, uint field) =>
        Invalid(Text($"{where}: field {field} is not known to this node (the caller may be newer)"));

    private static CommandRefusal Invalid(string message) => new(CommandStatus.InvalidArgument, message);

    private static string Text(FormattableString text) => text.ToString(CultureInfo.InvariantCulture);
}
