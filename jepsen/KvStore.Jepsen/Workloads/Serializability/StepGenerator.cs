using static KvStore.Jepsen.Workloads.Serializability.GeneratedKeys;

namespace KvStore.Jepsen.Workloads.Serializability;

/// <summary>Draws the steps of one call, or of one attempt of <c>RunAsync</c>.</summary>
internal sealed class StepGenerator(GeneratorScene scene, int seed)
{
    /// <summary>Jobs that are drawn within this many stamps of each other compete for one id.</summary>
    private const int StampsPerJobId = 100;

    private Random _random = new(seed);

    /// <summary>
    /// Draws a body lazily. The caller adds each step's result to the list before it asks for the next step, so the
    /// writes depend on the reads.
    /// </summary>
    public IEnumerable<Step> Body(IReadOnlyList<string> results)
    {
        Step? lastRead = null;
        for (var reads = _random.Pick([0, 1, 1, 1, 1, 2, 3]); reads > 0; reads--) yield return lastRead = ReadOrQuery();

        _random = new Random(string.Concat(results).Aggregate(seed, (hash, letter) => (hash * 31) + letter));
        if (lastRead is not null && _random.Chance(25)) yield break;
        if (lastRead is Step.Query query && _random.Chance(70)) yield return Booking(query, results[^1]);

        // The SDK refuses a put or delete that would overwrite an update.
        List<KeySpan> updated = [];
        for (var writes = _random.Pick([1, 1, 1, 2, 4]); writes > 0; writes--)
        {
            var write = WriteOfBody();
            if (write is Step.Put or Step.Delete && Overlaps(write, updated)) continue;
            if (write is Step.Update) updated.AddRange(WrittenBy(write));

            yield return write;
            if (_random.Chance(15)) yield return ReadOrQuery();
        }
    }

    /// <summary>Like <see cref="Body"/>, but books one seat if it is free, and otherwise may free all seats.</summary>
    public IEnumerable<Step> RaceForSeat(IReadOnlyList<string> results)
    {
        if (scene.Indexes is not [_, ..] indexes) yield break;

        var query = Query(indexes) with { From = 0, Through = 0 };
        yield return query;

        if (IsEmpty(results[^1]))
        {
            // A further key often brings another group into the commit.
            yield return Booking(query, results[^1]);
            if (_random.Chance(50)) yield return Put(_random.Pick(Counters));
        }
        else if (_random.Chance(30))
        {
            yield return new Step.Delete(AllRecords);
        }
    }

    public Step.Branch OneShot() => Branch(writePercent: _random.Chance(30) ? 0 : 70, depth: 0);

    public Step Read() => _random.Next(6) switch
    {
        0 or 1 => new Step.Get(AnyKey()),
        2 => new Step.Count(Interval()),
        _ => new Step.Scan(Interval(), Limit: _random.Pick([0, 0, 1, 2]), IsReverse: _random.Chance(35),
            IsKeysOnly: _random.Chance(20), PageSize: _random.Pick([0, 0, 0, 2])),
    };

    /// <summary>Draws a call that is not a transaction, but has its place in the same serial order.</summary>
    public Step Plain() => _random.Next(8) switch
    {
        0 => Put(AnyKey()),
        1 => new Step.Delete(new KeySpan(AnyKey())),
        2 when scene.Indexes is [_, ..] indexes => Query(indexes) with { Pages = 1 },
        _ => new Step.Get(AnyKey()),
    };

    public ulong Fence() => _random.Chance(10) ? MostlyNewest(scene.Tokens) : 0;

    private static bool IsEmpty(string result) => result is "0" or "[]";

    private static bool Overlaps(Step step, List<KeySpan> keys) => WrittenBy(step).Any(span => keys.Any(span.Overlaps));

    private static IEnumerable<KeySpan> WrittenBy(Step step) => step switch
    {
        Step.Put put => [new(put.Key)],
        Step.Delete delete => [delete.Keys],
        Step.SetTtl ttl => [new(ttl.Key)],
        Step.Update { Kind: UpdateKind.NumberedPut } => [new(LedgerCounter), Ledger],
        Step.Update update => [new(update.Key)],
        Step.Branch branch => branch.Then.Concat(branch.Else).SelectMany(WrittenBy),
        _ => [],
    };

    private Step ReadOrQuery() =>
        _random.Chance(scene.QueryPercent) && scene.Indexes is [_, ..] indexes ? Query(indexes) : Read();

    private Step.Query Query(GeneratedIndex[] indexes)
    {
        var index = _random.Pick(indexes);
        var tenant = index.Kind == IndexKind.PerTenant ? _random.Pick(Tenants) : null;
        var from = _random.Next(Seats);
        var through = from + (_random.Chance(60) ? 0 : _random.Next(Codes));

        return new Step.Query(index, tenant, from, through, IsCount: _random.Chance(50), IsReverse: _random.Chance(30),
            PageSize: _random.Pick([1, 2, 100]), Pages: _random.Next(1, 3));
    }

    /// <summary>Takes the value that a query has found free, and otherwise makes room for later bookings.</summary>
    private Step Booking(Step.Query query, string result)
    {
        var key = $"{RecordPrefix}{query.Tenant ?? _random.Pick(Tenants)}/{_random.Next(3)}";
        if (!IsEmpty(result)) return new Step.Delete(new KeySpan(key));

        return new Step.Put(key, Record(query.From, code: query.Index.Kind == IndexKind.Unique ? query.From : null));
    }

    private Step WriteOfBody() => _random.Next(20) switch
    {
        0 when _random.Chance(50) => new Step.Enqueue($"id-{scene.NextStamp() / StampsPerJobId}", IsId: true),
        0 => new Step.Enqueue($"job-{scene.NextStamp()}", IsId: false),
        < 5 => new Step.Increment(_random.Pick(Counters), _random.Next(-2, 3), IsBlind: _random.Chance(50)),
        _ => Write(),
    };

    private Step Write() => _random.Next(12) switch
    {
        0 => new Step.Delete(_random.Chance(50) ? Ledger : Interval(), ReturnsPrevious: _random.Chance(50)),
        1 => new Step.Delete(new KeySpan(AnyKey()), ReturnsPrevious: _random.Chance(50)),
        < 6 => Update(),
        _ => Put(AnyKey()),
    };

    private Step.Put Put(string key)
    {
        var value = Counters.Contains(key)
            ? $"{_random.Next(CounterMax)}"
            : Record(_random.Next(Seats), code: _random.Chance(50) ? _random.Next(Codes) : null);
        var lifetime = AnyLifetime();

        return new Step.Put(key, value, lifetime, KeepsTtl: lifetime.Lease == 0 && _random.Chance(15));
    }

    private string Record(int seat, int? code) =>
        $$"""{"seat":{{seat}},"stamp":{{scene.NextStamp()}}{{(code is null ? "" : $",\"code\":{code}")}}}""";

    private Step.Update Update()
    {
        var kind = _random.Pick(Enum.GetValues<UpdateKind>());
        var key = kind switch
        {
            UpdateKind.NumberedPut => LedgerCounter,
            UpdateKind.JsonPatch or UpdateKind.JsonMergePatch => _random.Pick(Records),
            _ => _random.Pick(Counters),
        };
        var isIncrement = kind is UpdateKind.Increment or UpdateKind.BoundedIncrement;
        var number = isIncrement ? _random.Next(-2, 3) : _random.Next(Seats);

        return new Step.Update(key, kind, number, scene.NextStamp(), AnyLifetime(),
            InitialTtlMs: AnyLifetime().TtlMs, OmitsValue: _random.Chance(30));
    }

    private Step.Branch Branch(int writePercent, int depth)
    {
        Condition[] when = [.. Enumerable.Range(0, _random.Pick([0, 1, 1, 1, 1, 1, 3])).Select(_ => Condition(depth))];
        var then = Operations(_random.Next(1, 4), writePercent, depth);

        // The model cannot predict a compaction, so no write may depend on one.
        var mayBeCompacted = when.Any(condition => condition.Target == ConditionTarget.UnchangedSince);
        var otherwise = Operations(_random.Pick([0, 0, 1, 2]), mayBeCompacted ? 0 : writePercent, depth);
        return new Step.Branch(when, then, otherwise);
    }

    /// <summary>Draws the operations of one branch, which must not write a key twice.</summary>
    private Step[] Operations(int count, int writePercent, int depth)
    {
        List<Step> steps = [];
        for (var i = 0; i < count; i++)
        {
            var step = Operation(writePercent, depth);
            if (!Overlaps(step, [.. steps.SelectMany(WrittenBy)])) steps.Add(step);
        }

        return [.. steps];
    }

    private Step Operation(int writePercent, int depth)
    {
        if (depth < 2 && _random.Chance(8)) return Branch(writePercent, depth + 1);
        if (!_random.Chance(writePercent)) return Read();
        return _random.Chance(6) ? new Step.SetTtl(AnyKey(), _random.Pick([0, AnyTtl()])) : Write();
    }

    private Condition Condition(int depth)
    {
        var keys = _random.Chance(70) ? new KeySpan(AnyKey()) : Interval();
        var target = _random.Pick(Enum.GetValues<ConditionTarget>());
        var condition = new Condition(keys, target, _random.Pick(Enum.GetValues<Relation>()), Number: 0);

        var last = scene.Seen.GetValueOrDefault(keys.Start);
        var seen = keys.End is null ? last.Metadata : null;
        return target switch
        {
            ConditionTarget.Value => condition with { Value = last.Value ?? "2" },
            ConditionTarget.Integer when _random.Chance(70) =>
                condition with { Keys = new(_random.Pick(Counters)), Number = (ulong)_random.Next(CounterMax) },
            ConditionTarget.Version => condition with { Number = last.Metadata?.Version ?? 0 },
            ConditionTarget.CreateRevision => condition with { Number = seen?.CreateRevision ?? 0 },
            ConditionTarget.ModRevision => condition with { Number = seen?.ModRevision ?? 0 },
            ConditionTarget.Lease => condition with { Number = _random.Pick([0UL, scene.Leases[0]]) },
            ConditionTarget.UnchangedSince when last.Metadata is null || depth > 0 => Condition(depth),
            ConditionTarget.UnchangedSince => condition with
            {
                Keys = keys.End is null ? keys : keys with { End = $"{keys.Start}!" },
                Number = last.Metadata.ModRevision,
            },
            _ => condition,
        };
    }

    private Lifetime AnyLifetime()
    {
        if (!_random.Chance(scene.LifetimePercent)) return default;
        return _random.Chance(50) ? new Lifetime(Lease: MostlyNewest(scene.Leases)) : new Lifetime(TtlMs: AnyTtl());
    }

    private int AnyTtl() => _random.Chance(50) ? Lifetime.LongTtlMs : _random.Next(1, 300);

    private ulong MostlyNewest(ulong[] pair) => pair[_random.Chance(85) ? 0 : 1];

    private string AnyKey() => _random.Pick(_random.Chance(65) ? Records : Counters);

    private KeySpan Interval()
    {
        var start = _random.Next(Bounds.Length - 1);
        var length = 1 + _random.Next(_random.Chance(70) ? 3 : Bounds.Length);
        return new KeySpan(Bounds[start], Bounds[Math.Min(start + length, Bounds.Length - 1)]);
    }
}
