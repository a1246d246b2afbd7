using Google.Protobuf;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Indexes;

/// <summary>
/// Converts a command to a transaction with the same effect, and that transaction's result back. Only a transaction can
/// be committed in two phases, but the client session must store the result in the command's own form, because a retry
/// may not need a coordinator.
/// </summary>
internal static class EquivalentTransaction
{
    /// <summary>The maximum number of puts of a load that one transaction applies.</summary>
    public const int LoadPutsMax = 1000;

    /// <param name="command">Any command.</param>
    /// <param name="range">The keys of the range to which it was sent.</param>
    /// <param name="putsMax">The maximum number of puts to take from the start of a load.</param>
    public static Transaction Of(scoped in CommandView command, KeyBounds range, int putsMax)
    {
        var key = ByteString.CopyFrom(command.Key);
        switch (command.Kind)
        {
            case CommandKind.Transaction:
                return Transaction.Parser.ParseFrom(command.Transaction);
            case CommandKind.Load:
                return OfLoad(command, range, putsMax);
            case CommandKind.CompareAndSwap:
                var compare = command.HasExpected
                    ? new Compare { Key = key, Value = ByteString.CopyFrom(command.Expected) }
                    : new Compare { Key = key, ModRevision = command.ExpectedModRevision };
                return new Transaction { Compares = { compare }, Success = { WriteOf(command, key) } };
            default:
                return new Transaction { Success = { WriteOf(command, key) } };
        }
    }

    /// <summary>Converts the result of a transaction that has not been refused.</summary>
    /// <param name="kind">The kind of the command, which is not an increment, because that changes no entry.</param>
    /// <param name="result">The result of the transaction.</param>
    /// <param name="range">The range, in which the transaction still holds its locks.</param>
    /// <param name="key">The key of the command.</param>
    /// <param name="now">The group time.</param>
    public static CommandResult ResultOf(CommandKind kind, in CommandResult result, HostedRange range,
        ReadOnlySpan<byte> key, ulong now)
    {
        var done = new CommandResult(CommandStatus.Ok, result.Revision);
        var results = TransactionResponse.Parser.ParseFrom(result.Response).Results;
        return kind switch
        {
            CommandKind.Delete => done with { Existed = results[0].Delete.Deleted > 0 },
            CommandKind.Load => done with { Count = results.Count },
            CommandKind.CompareAndSwap when result.Succeeded => done with { Succeeded = true },
            CommandKind.CompareAndSwap => CommandExecutor.Mismatch(range, key, now),
            _ => done,
        };
    }

    /// <summary>Takes the puts up to the first one that leaves the range or repeats a key.</summary>
    private static Transaction OfLoad(scoped in CommandView load, KeyBounds range, int putsMax)
    {
        var (transaction, keys) = (new Transaction(), new HashSet<ByteString>());
        foreach (var bytes in load.Puts)
        {
            var put = CommandView.ReadPut(bytes);
            var key = ByteString.CopyFrom(put.Key);
            if (keys.Count == putsMax || (keys.Count > 0 && !range.Contains(put.Key)) || !keys.Add(key)) break;
            transaction.Success.Add(WriteOf(put, key));
        }
        return transaction;
    }

    private static TransactionOperation WriteOf(scoped in CommandView command, ByteString key)
    {
        if (command.Kind is CommandKind.Delete or CommandKind.CompareAndSwap && !command.HasValue)
            return new() { Delete = new TransactionDelete { Key = key } };
        var put = new TransactionPut
        {
            Key = key, Value = ByteString.CopyFrom(command.Value), Lease = command.Lease, Version = command.Version,
            TtlMs = command.Ttl.Milliseconds, KeepTtl = command.Ttl.Keep,
        };
        if (command.Kind == CommandKind.Increment) put.Increment = command.Delta;
        return new() { Put = put };
    }
}
