using KvStore.Storage.Engine;
using KvStore.Storage.Engine.Index.Stored;

namespace KvStore.Storage.Tests.Engine;

public sealed class IndexBlockTests
{
    [Fact]
    public void A_block_returns_every_field_of_its_records()
    {
        var random = new Random(1);
        List<string> written = [], read = [];
        using var block = new IndexBlockWriter();
        for (var offset = 0; offset < 1 << 20; offset += random.Next(1, 2000))
        {
            var key = new byte[random.Next(20) == 0 ? ushort.MaxValue : random.Next(6)];
            random.GetItems<byte>([0, 255], key);
            var id = new RecordId(new RangeIncarnation(Number()), new Revision(Number()), (uint)Number());
            var head = new RecordHead
            {
                Key = key, Create = Number(), Version = Number(), LeaseOrDeadline = Number(), HasDeadline = Coin(),
                IsTombstone = Coin(), ValueLength = random.Next(),
            };
            var isAbandoned = Coin();
            block.Add(offset, id, head, isAbandoned);
            written.Add(Show(offset, id, head, isAbandoned));
        }

        new IndexBlockReader(block.Block).VisitAll(0, (long _, int offset, in RecordId id, in RecordHead head,
            bool isAbandoned) => read.Add(Show(offset, id, head, isAbandoned)));
        KnownWrites.AssertSame(written, read);

        bool Coin() => random.Next(2) == 0;
        ulong Number() => random.GetItems<ulong>([0, 1, 128, 1UL << 63, ulong.MaxValue], 1)[0];
    }

    [Fact]
    public void The_format_is_frozen()
    {
        using var block = new IndexBlockWriter();
        block.Add(64, new RecordId(new RangeIncarnation(3), new Revision(200), 0),
            new RecordHead { Key = "ab"u8, Create = 198, Version = 2, LeaseOrDeadline = 5, ValueLength = 7 }, false);
        block.Add(160, new RecordId(new RangeIncarnation(3), new Revision(199), 1),
            new RecordHead { Key = "ac"u8, IsTombstone = true }, true);
        Assert.Equal("18400390030002020A0700026162" + "05600101000900010163", Convert.ToHexString(block.Block));
        Assert.Equal("010163" + "0100000000000000020000000300000004000000",
            Convert.ToHexString(IndexCatalog.Encode("c", [new IndexBlockLocation(1, 2, 3, 4)])));
    }

    private static string Show(int offset, in RecordId id, in RecordHead head, bool isAbandoned) =>
        $"{offset} {id.Incarnation.Value} {id.Revision.Value} {id.Sub} {head.Key.Length} {Crc32C.Of(head.Key)} "
        + $"{head.Create} "
        + $"{head.Version} {head.LeaseOrDeadline} {head.HasDeadline} {head.IsTombstone} {head.ValueLength} "
        + $"{isAbandoned}";
}
