using System.Buffers;
using KvStore.Node.Measures;
using KvStore.Raft;
using KvStore.StateMachine;

namespace KvStore.Server.Telemetry.Sampling;

/// <summary>Keeps a weighted random sample of the events of the last 30 seconds, in 2 MiB. Thread-safe.</summary>
/// <remarks>
/// An event is sampled with the probability weight / threshold. Each two-second period has a fixed number of slots, and
/// starts with a threshold so low that every event is sampled. Whenever the slots are full, the sampler doubles the
/// threshold and discards samples at random, as if the new threshold had applied from the start. The work per period
/// therefore grows only with the logarithm of the number of events, and large or rare events are not missed.
/// </remarks>
internal sealed class Sampler(MonotonicTime started)
{
    public const int SamplesPerPeriod = 512;
    public static readonly TimeSpan WindowMax = TimeSpan.FromSeconds(30);

    private const int Periods = 16;
    private const long PeriodNanoseconds = 2_000_000_000;

    private readonly Lock _lock = new();
    private readonly Period?[] _periods = new Period?[Periods];

    /// <summary>Null before the first event.</summary>
    private Period? _current;

    // Events that are not sampled read only these two fields, and take no lock.
    private long _threshold = SystematicSampler.BaseWeight;
    private long _periodEnd = long.MinValue;

    public delegate void Visitor(in Sample sample);

    public SystematicSampler Select(MonotonicTime now)
    {
        if (now.Nanoseconds >= Volatile.Read(ref _periodEnd)) BeginPeriod(now);
        var threshold = Volatile.Read(ref _threshold);
        return new SystematicSampler(threshold, Ambient.Random.NextInt64() & (threshold - 1));
    }

    /// <summary>
    /// Stores a sample for the event that the systematic sampler has just selected, or for a part of that event.
    /// </summary>
    public void Add(in SystematicSampler selection, CallOrigin origin, KeyspaceId keyspace, ReadOnlySpan<byte> key,
        float count,
        float amount)
    {
        var probability = ProbabilityOf(selection.Weight, selection.Threshold);
        lock (_lock)
        {
            var period = _current!;
            while (period.Count == SamplesPerPeriod) Thin(period);
            if (!Survives(selection.Weight, ref probability)) return;
            ref var sample = ref period.Samples[period.Count++];
            (sample.Origin, sample.Keyspace, sample.Count, sample.Amount) = (origin, keyspace, count, amount);
            (sample.Weight, sample.Probability) = (selection.Weight, probability);
            sample.SetKey(key);
        }
    }

    /// <summary>
    /// Returns the time span that <see cref="Visit"/> actually covers. It differs from the requested window, because
    /// only whole periods are visited.
    /// </summary>
    public TimeSpan Covered(TimeSpan window, MonotonicTime now)
    {
        var begin = new MonotonicTime(Math.Max(started.Nanoseconds, FirstPeriod(window, now) * PeriodNanoseconds));
        return TimeSpan.FromTicks(Math.Max(TimeSpan.TicksPerMillisecond, (now - begin).Ticks));
    }

    public void Visit(TimeSpan window, MonotonicTime now, Visitor visit)
    {
        // The visitor works on a copy, so that it does not block calls.
        var copy = ArrayPool<Sample>.Shared.Rent(SamplesPerPeriod);
        for (var number = FirstPeriod(window, now); number <= NumberOf(now); number++)
        {
            int count;
            lock (_lock)
            {
                if (_periods[number % Periods] is not { } period || period.Number != number) continue;
                Array.Copy(period.Samples, copy, count = period.Count);
            }
            foreach (ref readonly var sample in copy.AsSpan(0, count)) visit(sample);
        }
        ArrayPool<Sample>.Shared.Return(copy, clearArray: true);
    }

    private static long NumberOf(MonotonicTime time) => Math.Max(0, time.Nanoseconds) / PeriodNanoseconds;

    private static long FirstPeriod(TimeSpan window, MonotonicTime now) => NumberOf(now + -window);

    private static float ProbabilityOf(long weight, long threshold) => Math.Min(1, (float)weight / threshold);

    private void BeginPeriod(MonotonicTime now)
    {
        lock (_lock)
        {
            if (now.Nanoseconds < _periodEnd) return;
            var number = NumberOf(now);
            _current = _periods[number % Periods] ??= new Period();
            (_current.Number, _current.Count) = (number, 0);
            Volatile.Write(ref _threshold, SystematicSampler.BaseWeight);
            Volatile.Write(ref _periodEnd, (number + 1) * PeriodNanoseconds);
        }
    }

    private void Thin(Period period)
    {
        Volatile.Write(ref _threshold, 2 * _threshold);
        for (var i = period.Count - 1; i >= 0; i--)
        {
            ref var sample = ref period.Samples[i];
            if (!Survives(sample.Weight, ref sample.Probability)) sample = period.Samples[--period.Count];
        }
    }

    /// <summary>
    /// Lowers a sample's probability to the value for the current threshold, and decides at random whether the sample
    /// is kept at that lower probability.
    /// </summary>
    private bool Survives(long weight, ref float probability)
    {
        var (before, allowed) = (probability, ProbabilityOf(weight, _threshold));
        if (allowed >= before) return true;
        probability = allowed;
        return Ambient.Random.NextSingle() * before < allowed;
    }

    private sealed class Period
    {
        public readonly Sample[] Samples = new Sample[SamplesPerPeriod];
        public long Number;
        public int Count;
    }
}
