using System.Diagnostics;
using System.Security.Cryptography;

namespace KvStore.Fuzzing;

/// <summary>
/// Feeds one target with mutations, and keeps each input that reaches new code for further mutations. All limits count
/// CPU time, so that a busy machine changes no result.
/// </summary>
/// <param name="directory">Receives one input for each finding.</param>
internal sealed class FuzzRun(string name, FuzzTarget target, CoverageMap coverage, string directory)
{
    /// <summary>The limit for one input. It leaves room for the JIT compiler.</summary>
    private static readonly TimeSpan InputTimeMax = TimeSpan.FromSeconds(5);

    /// <summary>The stack traces of the findings, so that each is reported once.</summary>
    private readonly HashSet<string> _findings = [];
    private volatile Execution? _running;
    private long _executions, _accepted;

    private static TimeSpan CpuTime => Environment.CpuUsage.TotalTime;

    /// <returns>Whether there was no finding.</returns>
    public bool Fuzz(int seed, long inputsMax, TimeSpan cpuTimeMax)
    {
        using var watchdog = StartWatchdog();
        var (clock, start, random) = (Stopwatch.StartNew(), CpuTime, new Random(seed));
        var mutator = new Mutator(random, target.Words);
        List<byte[]> corpus = [.. target.Seeds];
        coverage.Reset();
        foreach (var input in corpus)
            if (!Execute(input)) Report(input, "a seed is not accepted");
        coverage.Collect();
        var (seeds, seedEdges) = (corpus.Count, coverage.Edges);

        while (_executions - seeds < inputsMax && CpuTime - start < cpuTimeMax)
        {
            // Most of the corpus is malformed, so the seeds get a fixed share of the mutations.
            var parent = corpus[random.Next(random.Next(8) == 0 ? seeds : corpus.Count)];
            foreach (var input in mutator.Mutate(parent, donor: corpus[random.Next(corpus.Count)]))
            {
                if (input.Length > target.InputBytesMax) continue;
                Execute(input);
                if (coverage.Collect()) corpus.Add(input);
            }
        }
        Console.WriteLine($"{name}: seed {seed}, {clock.Elapsed.TotalSeconds:F0} s, "
            + $"{(CpuTime - start).TotalSeconds:F0} s of CPU time, {_executions} executions ({_accepted} accepted), "
            + $"{coverage.Edges} edges ({seedEdges} by the seeds), {corpus.Count} inputs in the corpus, "
            + $"{_findings.Count} findings");
        return _findings.Count == 0;
    }

    /// <inheritdoc cref="Fuzz"/>
    public bool Replay(byte[] input)
    {
        using var watchdog = StartWatchdog();
        var isAccepted = Execute(input);
        if (_findings.Count == 0) Console.WriteLine($"{name}: the input is {(isAccepted ? "accepted" : "refused")}");
        return _findings.Count == 0;
    }

    private bool Execute(byte[] input)
    {
        _executions++;
        _running = new Execution(input, CpuTime);
        var before = GC.GetAllocatedBytesForCurrentThread();
        try
        {
            var isAccepted = target.Run([.. input]);
            if (GC.GetAllocatedBytesForCurrentThread() - before > target.AllocatedBytesMax)
                Report(input, $"an input allocates more than {target.AllocatedBytesMax} bytes");
            if (isAccepted) _accepted++;
            return isAccepted;
        }
        catch (Exception e)
        {
            // Recursion repeats frames, which would make one finding look like many.
            Report(input, e.ToString(), string.Concat(e.StackTrace!.Split('\n').Distinct().Take(5)));
            return false;
        }
        finally
        {
            _running = null;
        }
    }

    /// <summary>A running input cannot be interrupted, so one that exceeds its time stops the process.</summary>
    private Timer StartWatchdog() => new(_ =>
    {
        var now = CpuTime;
        if (_running is not { } running || now - running.Start <= InputTimeMax) return;
        Report(running.Input, $"an input takes more than {InputTimeMax.TotalSeconds} s of CPU time");
        Environment.Exit(1);
    }, null, TimeSpan.Zero, TimeSpan.FromSeconds(1));

    private void Report(byte[] input, string problem, string? identity = null)
    {
        if (!_findings.Add(identity ?? problem)) return;
        var path = Path.Combine(Directory.CreateDirectory(directory).FullName,
            $"{name}-{Convert.ToHexStringLower(SHA256.HashData(input))[..8]}");
        File.WriteAllBytes(path, input);
        Console.WriteLine($"FINDING: {problem}\nRepeat it with: tools/soak fuzz {name} --replay {path}\n");
    }

    private sealed record Execution(byte[] Input, TimeSpan Start);
}
