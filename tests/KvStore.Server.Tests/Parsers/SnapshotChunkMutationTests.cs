using Google.Protobuf;
using KvStore.Node.Peer;
using KvStore.Node.Snapshots;
using KvStore.Raft;
using KvStore.Simulation.MemoryStorage;
using KvStore.StateMachine.Protos.State;
using KvStore.Storage.Engine;
using KvStore.Tests;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Server.Tests.Parsers;

public sealed class SnapshotChunkMutationTests
{
    private const string GroupDirectory = "/group";
    private const ulong Keys = 3;

    private readonly SnapshotChunk _chunk = new()
    {
        GroupId = 2, From = 1, To = 2, StreamId = 5, Term = 3, Done = true,
        State = new GroupState
        {
            GroupId = 2, AppliedIndex = 9, Ranges = { new RangeState { Incarnation = 1, Revision = Keys } },
        },
    };

    public SnapshotChunkMutationTests()
    {
        var disk = new MemoryFileSystem();
        using var store =
            GroupStore.Open(disk, GroupDirectory, new MemoryRecordStoreFactory(disk), NullLogger.Instance);
        var range = store.CreateRange(new RangeIncarnation(1));
        for (ulong key = 1; key <= Keys; key++) range.Put([(byte)key], "value"u8, new Revision(key), 0, 0);
        range.Publish(new Revision(Keys));
        using var snapshot = range.Snapshot(history: SnapshotHistory.All);
        foreach (var (id, record) in snapshot.Records(Revision.Zero))
        {
            _chunk.Records.Add(new SnapshotRecord
            {
                Incarnation = id.Incarnation.Value, Revision = id.Revision.Value, Sub = id.Sub,
                    Record = ByteString.CopyFrom(record),
            });
        }
        _chunk.Crc = ChunkChecksum.Of(_chunk);
    }

    [Fact]
    public void The_checksum_detects_every_mutation_of_the_state_or_the_records() =>
        new Mutations(_chunk.ToByteArray()).Check(
            bytes =>
            {
                var chunk = SnapshotChunk.Parser.ParseFrom(bytes);
                if (ChunkChecksum.Of(chunk) != chunk.Crc) return;
                Assert.Equal(_chunk.State, chunk.State);
                Assert.Equal(_chunk.Records.Select(Content), chunk.Records.Select(Content));
            },
            error => error is InvalidProtocolBufferException);

    [Fact]
    public void Malformed_records_in_a_chunk_with_a_correct_checksum_are_refused_clearly()
    {
        var refused = new Mutations(_chunk.ToByteArray()).Check(
            bytes =>
            {
                // Skip the chunks that could not start a snapshot transfer. The receiver requires the first chunk to
                // have number 0 and a State field.
                if (SnapshotChunk.Parser.ParseFrom(bytes) is not { Number: 0, State: not null } chunk) return;
                Receive(chunk);
            },
            error => error is InvalidProtocolBufferException or InvalidDataException or RecordCorruptException);
        Assert.NotEqual(0, refused);
    }

    [Theory]
    [InlineData(1, 0)]
    [InlineData(1, 1)]
    public void Records_in_the_wrong_order_are_refused_clearly(int first, int second)
    {
        SnapshotRecord[] records = [_chunk.Records[first], _chunk.Records[second]];
        _chunk.Records.Clear();
        _chunk.Records.AddRange(records);

        var refusal = Assert.Throws<InvalidDataException>(() => Receive(_chunk));
        Assert.Contains("out of order", refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Keys - 1, 0)]
    [InlineData(Keys, Keys + 1)]
    public void A_state_that_ends_before_its_records_or_its_compaction_is_refused_clearly(ulong end, ulong compacted)
    {
        (_chunk.State.Ranges[0].Revision, _chunk.State.Ranges[0].CompactRevision) = (end, compacted);

        var refusal = Assert.Throws<InvalidDataException>(() => Receive(_chunk));
        Assert.Contains($"ends a range at revision {end}", refusal.Message, StringComparison.Ordinal);
    }

    private static void Receive(SnapshotChunk chunk)
    {
        var disk = new MemoryFileSystem();
        var install = GroupStore.BeginInstall(
            disk, GroupDirectory, new MemoryRecordStoreFactory(disk), NullLogger.Instance);
        using var incoming = new IncomingSnapshot(chunk, new NodeId(1), install, default);
        if (incoming.Add(chunk, default)) incoming.Commit().Dispose();
    }

    private static (ulong, ulong, uint, string) Content(SnapshotRecord record) =>
        (record.Incarnation, record.Revision, record.Sub, record.Record.ToBase64());
}
