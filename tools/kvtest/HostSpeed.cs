using System.Diagnostics;
using System.Runtime.CompilerServices;

namespace KvStore.TestRunner;

/// <summary>
/// Times a fixed piece of work five times per second. On a shared host, the CPU time that the same work takes can
/// nearly double from one minute to the next. Thread-safe.
/// </summary>
internal sealed class HostSpeed : IDisposable
{
    /// <summary>A name that no command has.</summary>
    public const string WholeRun = "";

    private const int Repetitions = 3, Steps = 20_000;

    private readonly uint[] _table = new uint[4096];
    private readonly List<long> _ticks = [];
    private readonly Dictionary<string, Range> _samplesByPart = [];
    private readonly Timer _sampler;

    public HostSpeed() => _sampler = new(_ => Sample(), null, TimeSpan.Zero, TimeSpan.FromMilliseconds(200));

    /// <summary>Call this when a part starts, and call the result when the part has ended.</summary>
    public Action Begin(string part)
    {
        var first = Sample();
        return () =>
        {
            lock (_ticks) _samplesByPart[part] = first..(Sample() + 1);
        };
    }

    /// <summary>Returns the relative speed during the part's command, or during the run if it has none.</summary>
    public double During(string part)
    {
        lock (_ticks)
        {
            var (first, count) = _samplesByPart.GetValueOrDefault(part, ..).GetOffsetAndLength(_ticks.Count);
            return _ticks.GetRange(first, count).Average(ticks => 1.0 / ticks);
        }
    }

    public void Dispose() => _sampler.Dispose();

    /// <summary>Adds the shortest of a few times, because others may be interrupted. Returns its position.</summary>
    private int Sample()
    {
        lock (_ticks)
        {
            _ticks.Add(Enumerable.Range(0, Repetitions).Min(_ => TimeWork()));
            return _ticks.Count - 1;
        }
    }

    /// <summary>Its independent steps fill a core, so it slows down when a second thread shares that core.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private long TimeWork()
    {
        var began = Stopwatch.GetTimestamp();
        var (table, a, b, c) = (_table, 1u, 2u, 3u);
        for (var step = 0; step < Steps; step++)
        {
            (a, b, c) = ((a * 1664525) + 1, (b * 22695477) + 1, (c * 1103515245) + 1);
            table[a >> 20] += b;
            table[c >> 20] ^= a;
        }

        return Stopwatch.GetTimestamp() - began;
    }
}
