using Google.Protobuf;
using KvStore.Protocol.V1;
using KvStore.Protocol.Wire;

namespace KvStore.Client.Internal.Operations;

/// <summary>
/// Sends a get that waits between writes of its key as a transaction in their batch. A key that many callers read and
/// write would otherwise need a round trip for each change between the two.
/// </summary>
internal static class LoggedRead
{
    public static void Begin(Operation get)
    {
        var read = new TransactionOperation { Get = new() { Key = UnsafeByteOperations.UnsafeWrap(get.Key) } };
        get.Value = new TransactionRequest { Success = { read } }.ToByteArray();
        get.Kind = OperationKind.Transaction;
        get.IsLoggedRead = true;
    }

    /// <summary>Makes the operation an ordinary get again.</summary>
    public static void Undo(Operation get)
    {
        get.DropSession();
        get.Value = default;
        get.Kind = OperationKind.Get;
        get.IsLoggedRead = false;
    }

    public static KvEntry? EntryOf(byte[] response) =>
        TransactionResponse.Parser.ParseFrom(response).Results[0].Get.Kvs is [var stored] ? KvEntry.From(stored) : null;
}
