using Google.Protobuf;
using KvStore.Node;
using KvStore.Server.Batches;
using KvStore.Server.Keys;
using KvStore.StateMachine.Commands;
using KvStore.Tests;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Server.Tests.Parsers;

/// <summary>Covers the parts of client requests that the server reads without generated code.</summary>
public sealed class RequestMutationTests
{
    private static readonly ByteString Key = ByteString.CopyFromUtf8("key"), Value = ByteString.CopyFromUtf8("1");

    private static readonly V1.TransactionRequest Transaction = new()
    {
        Compares = { new V1.Compare { Key = Key, Version = 2 } },
        Success = { new V1.TransactionOperation { Put = new() { Key = Key, Value = Value, Lease = 5 } } },
        Failure =
        {
            new V1.TransactionOperation
            {
                Transaction = new() { Success = { new V1.TransactionOperation { Get = new() { Key = Key } } } },
            },
        },
    };

    private static readonly V1.Batch Batch = new()
    {
        Route = new() { RangeId = 1, Epoch = 2 }, SessionGroup = 2, SessionIndex = 3, LowestAwaited = 1,
        TimeoutMs = 500,
        Operations =
        {
            new V1.Operation
            {
                Id = 1, Sequence = 1, Put = new() { Key = Key, Value = Value, Lease = 5 },
                Fence = new() { Lock = "lock", Token = 6 },
            },
            new V1.Operation { Id = 2, Sequence = 2, Delete = new() { Key = Key } },
            new V1.Operation { Id = 3, Sequence = 3, CompareAndSwap = new() { Key = Key, Expected = Value } },
            new V1.Operation { Id = 4, Sequence = 4, Increment = new() { Key = Key, Delta = -1 } },
            new V1.Operation { Id = 5, Sequence = 5, Transaction = Transaction },
        },
    };

    [Fact]
    public void The_command_validator_never_throws_and_accepts_only_well_formed_batches()
    {
        Assert.Null(CommandValidator.Check(Batch.ToByteArray(), CommandLimits.Default, out _));
        new Mutations(Batch.ToByteArray()) { Count = 5000 }.Check(
            bytes =>
            {
                if (CommandValidator.Check(bytes, CommandLimits.Default, out _) is { } refusal)
                    Assert.NotEmpty(refusal.Message);
                else Assert.NotEmpty(V1.Batch.Parser.ParseFrom(bytes).Operations);
            },
            _ => false);
    }

    [Fact]
    public void A_mutated_batch_header_is_read_or_refused_clearly()
    {
        var refused = new Mutations(Batch.ToByteArray()).Check(
            bytes => Assert.InRange(BatchHeader.Read(bytes).Count, 0, bytes.Length / 2),
            error => error is InvalidDataException);
        Assert.NotEqual(0, refused);
    }

    [Fact]
    public void A_mutated_scan_position_is_read_exactly_or_refused_as_an_invalid_argument()
    {
        var refused = new Mutations(new ScanPosition(3, 40, Key.Memory).Encode().ToByteArray()) { Count = 300 }.Check(
            bytes =>
            {
                var position = ScanPosition.Of(new V1.ScanRequest { Resume = ByteString.CopyFrom(bytes) });
                if (bytes.Length > 0) Assert.Equal(bytes, position.Encode().ToByteArray());
            },
            error => error is NodeException { Error.Code: NodeErrorCode.InvalidArgument });
        Assert.NotEqual(0, refused);
    }
}
