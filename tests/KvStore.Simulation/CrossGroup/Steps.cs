using Google.Protobuf;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;

namespace KvStore.Simulation.CrossGroup;

/// <summary>Builds the compares and operations of transactions.</summary>
internal static class Steps
{
    /// <summary>One key prefix in each initial range of the default keyspace.</summary>
    public static IReadOnlyList<string> RangeLetters { get; } = ["c", "k", "q", "w"];

    /// <summary>
    /// Returns a compare that requires the key to have the value, or to be absent if the value is null.
    /// </summary>
    public static Compare Holds(string key, string? value) => value is null
        ? new Compare { Key = Bytes(key), Exists = false } : new Compare { Key = Bytes(key), Value = Bytes(value) };

    public static Compare Exists(string key) => new() { Key = Bytes(key), Exists = true };

    public static Compare IsEmpty(KeyInterval span) =>
        new() { Key = Bytes(span.Start), End = Bytes(span.End), Exists = false };

    public static Compare Unchanged(string key, Revision since) =>
        new() { Key = Bytes(key), UnchangedSince = since.Value };

    public static Compare Unchanged(KeyInterval span, Revision since) =>
        new() { Key = Bytes(span.Start), End = Bytes(span.End), UnchangedSince = since.Value };

    public static TransactionOperation Get(string key) => new() { Get = new TransactionGet { Key = Bytes(key) } };

    public static TransactionOperation Get(KeyInterval span) =>
        new() { Get = new TransactionGet { Key = Bytes(span.Start), End = Bytes(span.End) } };

    public static TransactionOperation Put(string key, string value) =>
        new() { Put = new TransactionPut { Key = Bytes(key), Value = Bytes(value), ReturnPrevious = true } };

    public static TransactionOperation Delete(string key) =>
        new() { Delete = new TransactionDelete { Key = Bytes(key) } };

    public static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);
}
