using Google.Protobuf;
using KvStore.Etcd.V3;
using SortOrder = KvStore.Etcd.V3.RangeRequest.Types.SortOrder;
using SortTarget = KvStore.Etcd.V3.RangeRequest.Types.SortTarget;
using Target = KvStore.Etcd.V3.Compare.Types.CompareTarget;

namespace KvStore.Grpc.Tests.Etcd;

/// <summary>
/// Generates valid and invalid requests. A request has at most one part that is meant to fail, because etcd's own
/// releases differ in which of several errors they report.
/// </summary>
internal sealed class RequestGenerator(Random random, StoreFacts facts)
{
    /// <summary>
    /// The keys that requests use. There must be at most 12 keys, because etcd's sort is stable only for up to 12
    /// elements.
    /// </summary>
    private static readonly ByteString[] Keys =
    [
        ByteString.CopyFrom(0), .. Texts("a", "a\0", "a/1", "a/2", "a0", "b", "c", "z"),
        ByteString.CopyFromUtf8("b/".PadRight(66_000, '1')),
        ByteString.CopyFrom(0x80), ByteString.CopyFrom(0xff, 0xff),
    ];

    private static readonly ByteString[] Values = [.. Texts("", "1", "2", "10", "x"), ByteString.CopyFrom(0xfe, 0)];
    private static readonly long[] LeaseIds = [1, 2, 0x694d_77aa_9e38_260f, (1L << 43) + 1, long.MaxValue, -1, -77];
    private static readonly (SortOrder, SortTarget)[] InvalidSorts = [((SortOrder)3, 0), (0, (SortTarget)5)];

    private bool _hasRisk;

    public static ByteString Unbounded { get; } = ByteString.CopyFrom(0);

    public IMessage Next()
    {
        _hasRisk = false;
        return random.Next(200) switch
        {
            < 55 => Range(),
            < 94 => Put(),
            94 => new PutRequest { Key = Pick(Keys), Value = ByteString.CopyFrom(new byte[1_600_000]) },
            < 105 => Delete(),
            < 110 => Rewrite(),
            < 173 => Transaction(depth: 1),
            < 175 => Compaction(),
            < 183 => new LeaseGrantRequest
            {
                ID = Pick(LeaseIds), TTL = OneIn(10) ? 9_000_000_001 : Pick<long>(3_600, 86_400, 9_000_000_000),
            },
            < 187 => new LeaseRevokeRequest { ID = AnyLease() },
            < 193 => new LeaseTimeToLiveRequest { ID = AnyLease(), Keys = OneIn(2) },
            < 197 => new LeaseKeepAliveRequest { ID = AnyLease() },
            _ => new LeaseLeasesRequest(),
        };
    }

    /// <summary>
    /// Returns requests that are larger than any random request, but still within etcd's default limits.
    /// </summary>
    public static IEnumerable<IMessage> Large()
    {
        var deep = new TxnRequest
        {
            Success =
            {
                new RequestOp { RequestPut = new() { Key = Keys[1], PrevKv = true } },
                new RequestOp { RequestRange = new() { Key = Keys[1] } },
            },
        };
        for (var depth = 1; depth < 48; depth++)
            deep = new TxnRequest
            {
                Compare = { new Compare { Key = Keys[1], Version = -1 } },
                Failure = { new RequestOp { RequestTxn = deep } },
            };
        yield return deep;
        const long lease = 4711;
        yield return new LeaseGrantRequest { ID = lease, TTL = 3_600 };
        var puts = Texts([.. Enumerable.Range(0, 10_001).Select(i => $"many/{i}")])
            .Select(key => new RequestOp { RequestPut = new() { Key = key, Lease = lease } });
        foreach (var some in puts.Chunk(128)) yield return new TxnRequest { Success = { some } };
        yield return new LeaseTimeToLiveRequest { ID = lease, Keys = true };
    }

    public WatchCreateRequest NextWatch(long unusedId, IReadOnlyList<long> usedIds)
    {
        var watch = new WatchCreateRequest
        {
            Key = OneIn(12) ? ByteString.Empty : Pick(Keys), RangeEnd = End(), PrevKv = OneIn(2), Fragment = OneIn(4),
            WatchId = OneIn(4) ? unusedId : OneIn(8) && usedIds.Count > 0 ? Pick([.. usedIds]) : 0,
            StartRevision = random.Next(8) switch
            {
                < 2 => 0,
                2 => facts.Revision + random.Next(20),
                3 => Math.Max(0, facts.Compacted + random.Next(-2, 2)),
                _ => ReadableRevision(),
            },
        };
        if (OneIn(6)) watch.Filters.Add(WatchCreateRequest.Types.FilterType.Noput);
        if (OneIn(6)) watch.Filters.Add(WatchCreateRequest.Types.FilterType.Nodelete);
        return OneIn(25) ? new WatchCreateRequest { Key = watch.Key, StartRevision = -1 } : watch;
    }

    private RangeRequest Range()
    {
        var range = new RangeRequest
        {
            Key = Key(), RangeEnd = End(), KeysOnly = OneIn(5), CountOnly = OneIn(8), Serializable = OneIn(6),
            Limit = OneIn(2) ? Pick(-1, 1, 1, 2, 3, 5, 1L << 32, long.MaxValue) : 0,
            Revision = Risks(oneIn: 12) ? Pick(facts.Revision + 1, long.MaxValue, facts.Compacted - 1)
                : OneIn(3) ? Pick(ReadableRevision(), ReadableRevision(), facts.Compacted, facts.Revision, -1) : 0,
            MinModRevision = Filter(), MaxModRevision = Filter(), MinCreateRevision = Filter(),
            MaxCreateRevision = Filter(),
        };
        if (OneIn(2)) (range.SortOrder, range.SortTarget) = ((SortOrder)random.Next(3), (SortTarget)random.Next(5));
        if (Risks(oneIn: 100)) (range.SortOrder, range.SortTarget) = Pick(InvalidSorts);
        return range;

        long Filter() => OneIn(8) ? OneIn(10) ? -1 : RecentRevision() : 0;
    }

    private PutRequest Put()
    {
        var put = new PutRequest
        {
            Key = Key(), Value = Pick(Values), PrevKv = OneIn(2),
            Lease = OneIn(3) && facts.Leases.Count > 0 ? Pick([.. facts.Leases]) : 0,
        };
        if (!Risks(oneIn: 6)) return put;
        switch (random.Next(40))
        {
            case < 10: (put.IgnoreValue, put.Value) = (true, ByteString.Empty); break;
            case < 20: (put.IgnoreLease, put.Lease) = (true, 0); break;
            case < 25: return new PutRequest { Key = put.Key, IgnoreValue = true, IgnoreLease = true };
            case < 28: put.IgnoreValue = true; break;
            case < 31: put.IgnoreLease = true; break;
            default: put.Lease = Pick(LeaseIds); break;
        }
        return put;
    }

    private DeleteRangeRequest Delete() =>
        new() { Key = Key(), RangeEnd = OneIn(2) ? End() : ByteString.Empty, PrevKv = OneIn(2) };

    private TxnRequest Transaction(int depth)
    {
        var transaction = new TxnRequest();
        for (var i = random.Next(3); i > 0; i--) transaction.Compare.Add(Comparison());
        for (var i = random.Next(5 - depth); i > 0; i--) transaction.Success.Add(Operation(depth));
        for (var i = random.Next(5 - depth); i > 0; i--) transaction.Failure.Add(Operation(depth));
        return transaction;
    }

    /// <summary>Puts and deletes of the same keys in an order that etcd accepts, with reads between them.</summary>
    private TxnRequest Rewrite()
    {
        var keys = new Queue<ByteString>(Keys.OrderBy(_ => random.Next()));
        var operations = Enumerable.Range(0, 6).Select(_ => random.Next(3) switch
        {
            0 => new RequestOp { RequestRange = new() { Key = Pick(Keys), RangeEnd = End() } },
            1 => new RequestOp { RequestPut = new() { Key = keys.Dequeue(), Value = Pick(Values), PrevKv = OneIn(2) } },
            _ => new RequestOp
            {
                RequestDeleteRange = new() { Key = Pick(Keys), RangeEnd = Unbounded, PrevKv = OneIn(2) },
            },
        });
        if (!OneIn(4)) return new TxnRequest { Success = { operations } };
        TxnRequest put = new() { Success = { new RequestOp { RequestPut = new() { Key = keys.Peek() } } } },
            delete = new() { Success = { new RequestOp { RequestDeleteRange = new() { Key = keys.Peek() } } } };
        return new() { Success = { new RequestOp { RequestTxn = put }, new RequestOp { RequestTxn = delete } } };
    }

    private RequestOp Operation(int depth) => random.Next(depth < 3 ? 10 : 8) switch
    {
        0 when Risks(oneIn: 30) => new RequestOp(),
        < 3 => new RequestOp { RequestRange = Range() },
        < 7 => new RequestOp { RequestPut = Put() },
        7 => new RequestOp { RequestDeleteRange = Delete() },
        _ => new RequestOp { RequestTxn = Transaction(depth + 1) },
    };

    private Compare Comparison()
    {
        var compare = new Compare
        {
            Key = Key(), RangeEnd = OneIn(3) ? End() : ByteString.Empty, Target = (Target)random.Next(5),
            Result = (Compare.Types.CompareResult)random.Next(4),
        };
        // One time in ten, choose the operand regardless of the comparison's target. An operand that is missing or
        // belongs to another target counts as zero.
        switch (OneIn(10) ? (Target)random.Next(6) : compare.Target)
        {
            case Target.Version: compare.Version = random.Next(-1, 4); break;
            case Target.Create: compare.CreateRevision = Pick(-1, 0, RecentRevision(), RecentRevision()); break;
            case Target.Mod: compare.ModRevision = Pick(-1, 0, RecentRevision(), RecentRevision()); break;
            case Target.Value: compare.Value = Pick(Values); break;
            case Target.Lease: compare.Lease = AnyLease(); break;
        }
        if (!DeliberateDifferences.IsComparable(compare, facts.Leases)) compare.Result = default;
        return compare;
    }

    private CompactionRequest Compaction() => new()
    {
        Physical = OneIn(2),
        Revision = OneIn(3) ? Pick(-1, 0, facts.Compacted, facts.Compacted - 1, facts.Revision + 1)
            : OneIn(4) ? facts.Revision : ReadableRevision(),
    };

    private ByteString Key() => Risks(oneIn: 100) ? ByteString.Empty : Pick(Keys);

    private ByteString End() => random.Next(4) switch { 0 => ByteString.Empty, 1 => Unbounded, _ => Pick(Keys) };

    private long AnyLease() => OneIn(8) ? 0 : Pick(LeaseIds);

    private long ReadableRevision() => random.NextInt64(facts.Compacted, facts.Revision + 1);

    private long RecentRevision() => Math.Max(1, facts.Revision + 1 - random.Next(12));

    private bool Risks(int oneIn) => !_hasRisk && (_hasRisk = OneIn(oneIn));

    private bool OneIn(int count) => random.Next(count) == 0;

    private T Pick<T>(params T[] choices) => choices[random.Next(choices.Length)];

    private static IEnumerable<ByteString> Texts(params string[] texts) => texts.Select(ByteString.CopyFromUtf8);
}
