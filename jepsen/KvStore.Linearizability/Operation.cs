using System.Globalization;
using System.Text;

namespace KvStore.Linearizability;

/// <summary>
/// One call by one client. A static factory method creates an operation of unknown outcome, and an instance method
/// returns a copy with the outcome recorded: <c>Operation.Get(client: 3, "k", call: 10).ReturnedValue("v", at: 25)</c>.
/// Times are in nanoseconds on a monotonic clock that all clients share. An operation spans the closed interval from
/// its call to its return.
/// </summary>
public sealed record Operation
{
    private Operation()
    {
    }

    /// <summary>The id of the client. The operations of one client never overlap.</summary>
    public required int Client { get; init; }

    public required OperationKind Kind { get; init; }

    /// <summary>The key, which is unused for a transaction.</summary>
    public required string Key { get; init; }

    /// <summary>
    /// The value that a put, append or compare-and-swap writes. A compare-and-swap with an absent value deletes the
    /// key.
    /// </summary>
    public Value Argument { get; init; }

    /// <summary>
    /// The value that a compare-and-swap expects. An absent value requires that the key does not exist.
    /// </summary>
    public Value Expected { get; init; }

    /// <summary>The conditions and steps of a transaction, or null for any other kind of operation.</summary>
    public Transaction? Transaction { get; init; }

    public required long Call { get; init; }

    /// <summary>
    /// The time at which the client received the response or gave up, or null if it was not recorded.
    /// </summary>
    public long? Return { get; init; }

    public Outcome Outcome { get; init; }

    /// <summary>The value that a completed get returned.</summary>
    public Value Result { get; init; }

    /// <summary>The result of a completed compare-and-swap or delete.</summary>
    public Answer Answer { get; init; }

    /// <summary>The result of a completed transaction.</summary>
    public TransactionResult? TransactionResult { get; init; }

    /// <summary>The 1-based line number in the history file, or 0 if the operation was created in memory.</summary>
    public int Line { get; init; }

    public static Operation Get(int client, string key, long call) => New(client, OperationKind.Get, key, call);

    public static Operation Put(int client, string key, Value value, long call) =>
        New(client, OperationKind.Put, key, call, value);

    public static Operation Delete(int client, string key, long call) => New(client, OperationKind.Delete, key, call);

    public static Operation CompareAndSwap(int client, string key, Value expected, Value replacement, long call) =>
        New(client, OperationKind.CompareAndSwap, key, call, replacement, expected);

    /// <summary>Creates an operation that appends text to the key's value. An absent key counts as empty.</summary>
    public static Operation Append(int client, string key, string text, long call) =>
        New(client, OperationKind.Append, key, call, text);

    public static Operation Transact(int client, Transaction transaction, long call) =>
        New(client, OperationKind.Transaction, "", call) with { Transaction = transaction };

    /// <summary>Records that this get returned the given value.</summary>
    public Operation ReturnedValue(Value value, long at) => Completed(OperationKind.Get, at) with { Result = value };

    /// <summary>
    /// Records that this put or append succeeded, or that this delete succeeded without reporting whether the key
    /// existed.
    /// </summary>
    public Operation Returned(long at) =>
        Kind is OperationKind.Put or OperationKind.Append or OperationKind.Delete
            ? Completed(Kind, at) : throw Mismatch("plain");

    /// <summary>Records that this compare-and-swap found the expected value and replaced it.</summary>
    public Operation Swapped(long at) => Completed(OperationKind.CompareAndSwap, at) with { Answer = Answer.Swapped };

    /// <summary>Records that this compare-and-swap found a different value.</summary>
    public Operation Mismatched(long at) =>
        Completed(OperationKind.CompareAndSwap, at) with { Answer = Answer.Mismatched };

    /// <summary>Records that this delete removed an existing key.</summary>
    public Operation Existed(long at) => Completed(OperationKind.Delete, at) with { Answer = Answer.Existed };

    /// <summary>Records that this delete found no key.</summary>
    public Operation Missing(long at) => Completed(OperationKind.Delete, at) with { Answer = Answer.Missing };

    /// <summary>Records that this transaction completed with the given result.</summary>
    public Operation ReturnedResult(TransactionResult result, long at) =>
        Completed(OperationKind.Transaction, at) with { TransactionResult = result };

    /// <summary>Records that this operation failed and definitely had no effect.</summary>
    public Operation Failed(long at) => this with { Outcome = Outcome.Failed, Return = at };

    /// <summary>Records that the client stopped waiting, so the outcome is unknown.</summary>
    public Operation Abandoned(long at) => this with { Outcome = Outcome.Unknown, Return = at };

    /// <summary>Formats the client, request, response and times as one readable line.</summary>
    public override string ToString()
    {
        var text = new StringBuilder().Append(CultureInfo.InvariantCulture, $"client {Client}: {Describe()} [{Call}, ");
        text.Append(Return is { } at ? at.ToString(CultureInfo.InvariantCulture) : "?").Append(']');
        if (Line > 0) text.Append(CultureInfo.InvariantCulture, $" line {Line}");
        return text.ToString();
    }

    /// <summary>Formats only the request and the response, such as <c>get "k" = 4</c>.</summary>
    public string Describe() => OperationText.Whole.Describe(this);

    private static Operation New(int client, OperationKind kind, string key, long call, Value argument = default,
        Value expected = default) =>
        new() { Client = client, Kind = kind, Key = key, Call = call, Argument = argument, Expected = expected };

    private Operation Completed(OperationKind kind, long at) =>
        Kind == kind ? this with { Outcome = Outcome.Completed, Return = at } : throw Mismatch(kind.ToString());

    private InvalidOperationException Mismatch(string answer) =>
        new($"a {Kind} operation cannot take a {answer} answer");
}
