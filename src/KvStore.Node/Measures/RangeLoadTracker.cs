using System.Collections.Concurrent;
using Google.Protobuf;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Node.Measures;

/// <summary>
/// The rate of reads and writes that one replica serves for each of its ranges, and a sample of their keys.
/// Thread-safe.
/// </summary>
internal sealed class RangeLoadTracker
{
    /// <summary>
    /// Request keys are sampled only while a range has at least this many operations per second. About this many keys
    /// are then sampled per second.
    /// </summary>
    public const double SampledRateMin = 64;

    private static readonly TimeSpan SampleInterval = TimeSpan.FromSeconds(1);

    /// <summary>The time constant of the moving average.</summary>
    private static readonly TimeSpan Memory = TimeSpan.FromSeconds(3);

    private readonly ConcurrentDictionary<RangeId, Load> _ranges = [];
    private MonotonicTime _sampledAt;

    private sealed class Load
    {
        public long Operations;

        /// <summary>The value of <see cref="Operations"/> at the last update of the rate.</summary>
        public long OperationsRated;

        /// <summary>The average operations per second. It is negative until the first sample.</summary>
        public double PerSecond = -1;

        /// <summary>The operations since the last update that were parts of transactions across groups.</summary>
        public long Parts;

        public double PartsPerSecond;

        /// <summary>The operations since the last update that were writes within this group.</summary>
        public long Writes;

        public double ReadsPerSecond;

        /// <summary>The sampled request keys, or null while the range has little load.</summary>
        public volatile RequestSamples? Requests;

        /// <summary>The number of the next operation whose key is sampled.</summary>
        public long NextSampled;
    }

    /// <summary>
    /// Counts a batch of operations, and returns which of them to sample. The caller adds the keys of those operations.
    /// Counting for a newly arrived range starts at the next call of <see cref="TrySample"/>.
    /// </summary>
    public RequestSelection Count(RangeId range, int operations)
    {
        if (!_ranges.TryGetValue(range, out var load)) return default;
        var (end, next) = (Interlocked.Add(ref load.Operations, operations), Volatile.Read(ref load.NextSampled));
        if (end <= next || load.Requests is not { } requests) return default;
        var step = (int)Math.Max(1, Volatile.Read(ref load.PerSecond) / SampledRateMin);
        var first = (int)Math.Max(0, next - (end - operations));
        // Vary the distance between samples. A fixed distance could always hit the same key of a client that cycles
        // through its keys.
        var distance = 1 + (long)(StableHash.Compute((ulong)end, 0) % (ulong)(2 * step - 1));
        var last = end - 1 - (operations - 1 - first) % step;
        Volatile.Write(ref load.NextSampled, Math.Max(end, last + distance));
        return new RequestSelection(requests, first, step);
    }

    public void CountRead(RangeId range, ReadOnlySpan<byte> key) => Count(range, 1).Add(key);

    public void CountWrites(in ValidatedCommands commands, GroupStateMachine machine)
    {
        if (_ranges.TryGetValue(commands.Route.Range, out var load)) Interlocked.Add(ref load.Writes, commands.Count);
        var selection = Count(commands.Route.Range, commands.Count);
        if (selection.IsEmpty || machine.Owned.Find(commands.Route.Range) is not { } range) return;
        var index = 0;
        foreach (var command in RangeCommandsView.CommandBytesOf(commands.Bytes.Span))
        {
            if (!selection.Includes(index++)) continue;
            var view = CommandView.Read(command);
            var keys = view.Transaction.IsEmpty ? [new(ByteString.CopyFrom(view.Key), End: null, Writes: true)]
                : AccessedKeys.AllOf(Transaction.Parser.ParseFrom(view.Transaction));
            if (keys.Count == 0) selection.Add([]);
            else selection.Add(keys[0].Key.Span, SpanOf(keys, range.Descriptor.Keyspace, machine));
        }
    }

    /// <summary>Counts this group's part of a transaction across groups, if the command carries one.</summary>
    public void CountPart(GroupCommand command, OwnedRanges owned)
    {
        if (command.PreparePart is { Kind: PartKind.Transaction } part) CountShares(part, owned);
        else if (command.DecideTransaction is { } decision)
            foreach (var own in decision.OwnParts) CountShares(own.Part, owned);
    }

    private void CountShares(PreparePart part, OwnedRanges owned)
    {
        foreach (var share in part.Shares)
        {
            var range = new RangeId(share.Route.RangeId);
            if (_ranges.TryGetValue(range, out var load)) Interlocked.Increment(ref load.Parts);
            if (Count(range, 1) is not { IsEmpty: false } selection || owned.Find(range) is not { } own) continue;
            var keys = part.IndexChanges?.Entries.Select(entry => entry.Key)
                ?? AccessedKeys.AllOf(Transaction.Parser.ParseFrom(share.Transaction)).Select(use => use.Key);
            selection.Add((keys.FirstOrDefault(key => own.Descriptor.Contains(key.Span)) ?? ByteString.Empty).Span);
        }
    }

    /// <summary>The operations per second of all ranges.</summary>
    public double TotalRate() => _ranges.Sum(range => RateOf(range.Key) ?? 0);

    /// <summary>Returns the operations per second that are parts of transactions across groups.</summary>
    public double PartRateOf(RangeId range) =>
        _ranges.TryGetValue(range, out var load) ? Volatile.Read(ref load.PartsPerSecond) : 0;

    /// <summary>Returns the operations per second that are reads.</summary>
    public double ReadRateOf(RangeId range) =>
        _ranges.TryGetValue(range, out var load) ? Volatile.Read(ref load.ReadsPerSecond) : 0;

    /// <summary>Returns the operations per second, or null if the range has not been observed long enough.</summary>
    public double? RateOf(RangeId range) =>
        _ranges.TryGetValue(range, out var load) && Volatile.Read(ref load.PerSecond) is >= 0 and var rate
            ? rate : null;

    /// <summary>Whether the range is busy, but too few of its requests have been sampled so far.</summary>
    public bool IsSampling(RangeId range) => RateOf(range) >= 2 * SampledRateMin
        && _ranges.TryGetValue(range, out var load) && load.Requests is { } requests && requests.ToArray() is null;

    /// <summary>Returns the recently sampled requests, oldest first, or null if there are too few.</summary>
    public List<SampledRequest>? RequestsOf(RangeDescriptor range)
    {
        if (!_ranges.TryGetValue(range.Id, out var load) || load.Requests?.ToArray() is not { } all) return null;
        // Ignore sampled keys outside the range. They occur because a scan's start key can lie before the range.
        var inside = all.Where(request => request.Key.Length > 0 && range.Contains(request.Key)).ToList();
        return inside.Count >= all.Length / 2 ? inside : null;
    }

    /// <summary>Updates the rates, unless they are less than a second old. Only the replica's loop calls it.</summary>
    public bool TrySample(OwnedRanges owned, MonotonicTime now)
    {
        var elapsed = now - _sampledAt;
        if (elapsed < SampleInterval) return false;
        _sampledAt = now;
        foreach (var (range, load) in _ranges)
        {
            var operations = Volatile.Read(ref load.Operations);
            var rate = (operations - load.OperationsRated) / elapsed.TotalSeconds;
            load.OperationsRated = operations;
            var weight = load.PerSecond < 0 ? 0 : Math.Exp(-(elapsed / Memory));
            Volatile.Write(ref load.PerSecond, weight * load.PerSecond + (1 - weight) * rate);
            var parts = Interlocked.Exchange(ref load.Parts, 0) / elapsed.TotalSeconds;
            Volatile.Write(ref load.PartsPerSecond, weight * load.PartsPerSecond + (1 - weight) * parts);
            var reads = Math.Max(0, rate - parts - Interlocked.Exchange(ref load.Writes, 0) / elapsed.TotalSeconds);
            Volatile.Write(ref load.ReadsPerSecond, weight * load.ReadsPerSecond + (1 - weight) * reads);
            if (load.PerSecond >= SampledRateMin) load.Requests ??= new RequestSamples();
            else if (load.PerSecond < SampledRateMin / 2) load.Requests = null;
            if (owned.Find(range) is null) _ranges.TryRemove(range, out _);
        }
        foreach (var range in owned.All) _ranges.GetOrAdd(range.Descriptor.Id, static _ => new Load());
        return true;
    }

    /// <summary>
    /// Returns the smallest interval with all keys of a write. A write to a record with an index in this group spans
    /// all records of that index or of its tenant, because their entries can stay with only one side of a split.
    /// </summary>
    private static KeyBounds SpanOf(List<AccessedKeys> keys, KeyspaceId keyspace, GroupStateMachine machine) => keys
        .Select(use => use.End is { } end ? new KeyBounds(use.Key.Memory, end.Memory) : KeyBounds.Single(use.Key.Span))
        .Concat(from index in machine.Indexes.Of(keyspace)
                from use in keys
                where use.Writes && index.Covers(use.Key.Span)
                let record = KeyBounds.Single(use.Key.Span)
                where machine.Owned.HasEntriesOf(index, record)
                select KeyBounds.Prefix(index.RecordPrefixOf(index.EntriesTouchedBy(record)).Span))
        .Aggregate((a, b) => new KeyBounds(a.Start.Span.SequenceCompareTo(b.Start.Span) <= 0 ? a.Start : b.Start,
            KeyBounds.Reaches(a.End.Span, b.End.Span) ? a.End : b.End));
}
