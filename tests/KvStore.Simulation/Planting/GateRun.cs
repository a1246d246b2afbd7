using System.Globalization;

namespace KvStore.Simulation.Planting;

/// <summary>One seed with its options, as a line of gate.txt or pins.txt names it.</summary>
/// <param name="Options">The arguments of <c>tools/simulate</c>, except those that select seeds.</param>
internal sealed record GateRun(string Options, ulong Seed)
{
    private const string Metamorphic = "metamorphic";

    public bool IsMetamorphic => Words is [Metamorphic, ..];

    /// <summary>The arguments for the program that makes this run.</summary>
    public string[] Arguments => [.. Words.Skip(IsMetamorphic ? 1 : 0), "--seed", $"{Seed}"];

    private string[] Words => Options.Split(' ', StringSplitOptions.RemoveEmptyEntries);

    /// <summary>The kind of Raft group or the workload, or null if the seed selects the workloads.</summary>
    private string? Subject => Words.SkipWhile(word => word is not ("--world" or "--workload")).ElementAtOrDefault(1);

    /// <summary>Returns the runs that a command line makes.</summary>
    /// <exception cref="UsageException">The line has neither <c>--seed</c> nor <c>--runs</c>.</exception>
    public static IEnumerable<GateRun> Expand(string line)
    {
        var words = line.Split(' ', StringSplitOptions.RemoveEmptyEntries).ToList();
        var (seed, from, runs) = (Take("--seed"), Take("--from"), Take("--runs"));
        var count = seed is not null ? 1 : runs ?? throw new UsageException($"'{line}': expected --seed or --runs");
        return Enumerable.Range(0, (int)count)
            .Select(offset => new GateRun(string.Join(' ', words), (seed ?? from ?? 1) + (ulong)offset));

        ulong? Take(string option)
        {
            var position = words.IndexOf(option);
            if (position < 0) return null;
            var value = ulong.Parse(words[position + 1], CultureInfo.InvariantCulture);
            words.RemoveRange(position, 2);
            return value;
        }
    }

    /// <summary>Whether both runs have the same workload or kind of Raft group.</summary>
    public bool Resembles(GateRun other) => Subject == other.Subject;

    public override string ToString() => $"{Options} --seed {Seed}".TrimStart();
}
