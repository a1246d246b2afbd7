using System.Collections.Immutable;
using System.Globalization;
using KvStore.Simulation.Running;

namespace KvStore.Simulation.CrossGroup;

/// <summary>
/// One client of each team puts and deletes unrelated keys with sequential plain writes. The team's other clients take
/// snapshots, and each snapshot must equal a state that existed at some time during its call.
/// </summary>
internal sealed class OrderedWritesWorkload(SimulationRun run, string name)
    : TeamWorkload<OrderedWritesWorkload.Writer>(run, name)
{
    private const int KeysPerRange = 2, BurstMax = 12;

    /// <summary>The number of writes in a long burst, which is enough to outlast the key locks of a snapshot.</summary>
    private const int LongBurst = 200;

    internal sealed class Writer(string label)
    {
        private int _sequences;

        public Sequence Current { get; private set; } = new($"{label}-0");

        /// <summary>
        /// Starts a new sequence on new keys. This is needed after a write with an unknown outcome, because its order
        /// relative to later writes would be unknown.
        /// </summary>
        public void StartAgain() => Current = new Sequence($"{label}-{++_sequences}");
    }

    internal sealed class Sequence(string label)
    {
        public IReadOnlyList<KeyInterval> Spans { get; } =
            [.. Steps.RangeLetters.Select(letter => KeyInterval.Under($"{letter}-{label}/"))];

        /// <summary>
        /// The expected states of the keys, each as a map from key to payload. The first entry is the empty initial
        /// state, and one entry is added for each write that starts.
        /// </summary>
        public List<ImmutableSortedDictionary<string, string>> States { get; } =
            [ImmutableSortedDictionary.Create<string, string>(StringComparer.Ordinal)];

        /// <summary>The position in <see cref="States"/> of the last acknowledged write.</summary>
        public int Acknowledged { get; set; }
    }

    protected override Writer NewTeam(string label) => new(label);

    protected override async Task StepAsync(CrossGroupCaller caller, Writer writer, int member)
    {
        var random = caller.Random;
        if (member > 0)
        {
            await Run.Cluster.DelayAsync(random.Between(TimeSpan.Zero, TimeSpan.FromMilliseconds(8)));
            await ReadLastAsync(caller, writer);
            return;
        }
        for (var left = random.Chance(3) ? LongBurst : 1 + random.Next(BurstMax);
             left > 0 && !caller.Client.IsOver; left--)
            if (!await WriteAsync(caller, writer.Current)) writer.StartAgain();
    }

    protected override async Task ReadLastAsync(CrossGroupCaller caller, Writer writer)
    {
        var sequence = writer.Current;
        var oldest = sequence.Acknowledged;
        if (await caller.ReadSnapshotAsync(sequence.Spans) is not { } seen) return;
        var payloads = seen.Select(pair => KeyValuePair.Create(pair.Key, ValueTag.PayloadOf(pair.Value))).ToList();
        if (!sequence.States.Skip(oldest).Any(state => state.SequenceEqual(payloads)))
            Report($"a snapshot shows {string.Join(" ", payloads)}, which is not the state after any of the writes "
                + $"{oldest} to {sequence.States.Count - 1}");
    }

    private static async Task<bool> WriteAsync(CrossGroupCaller caller, Sequence sequence)
    {
        var (before, number) = (sequence.States[^1], sequence.States.Count);
        var key = $"{caller.Random.Pick(sequence.Spans).Start}{caller.Random.Next(KeysPerRange)}";
        var payload = number.ToString(CultureInfo.InvariantCulture);
        var deletes = before.ContainsKey(key) && caller.Random.Chance(70);
        sequence.States.Add(deletes ? before.Remove(key) : before.SetItem(key, payload));
        if (!await (deletes ? caller.DeleteAsync(key) : caller.PutAsync(key, payload))) return false;
        sequence.Acknowledged = number;
        return true;
    }
}
