using System.Globalization;

namespace KvStore.TestRunner;

internal enum Mode { Quick, Named, All, Full }

/// <summary>The parts and the mode that the command line asks for.</summary>
internal sealed record Selection(Mode Mode, string[] Words)
{
    /// <summary>Together with the time for a clone and for wrong estimates, this keeps CI within 45 minutes.</summary>
    private const int DefaultMinutes = 42;

    /// <summary>No part takes its turn if the run would then last longer than this.</summary>
    public TimeSpan Limit { get; } = TimeSpan.FromMinutes(Number("KV_TEST_MINUTES") ?? DefaultMinutes);

    /// <summary>Determines the order of the parts that take turns. tools/test derives it from the commit.</summary>
    public int Seed { get; } = Number("KV_TURN_SEED") ?? 0;

    public string Solution => Mode == Mode.Quick ? "tests/Tests.slnf" : "KvStore.sln";

    public bool RunsAnalyzers => Mode is Mode.All or Mode.Full;

    /// <summary>Returns null if an option is unknown or misplaced.</summary>
    /// <exception cref="FormatException">An environment variable is invalid.</exception>
    public static Selection? Parse(string[] arguments)
    {
        var hasFullSize = Environment.GetEnvironmentVariable("KV_TEST_SIZE") == "full";
        Selection selection = arguments switch
        {
            [] => new(Mode.Quick, []),
            ["--all", .. var words] => new(hasFullSize ? Mode.Full : Mode.All, words),
            ["--full", .. var words] => new(Mode.Full, words),
            _ => new(Mode.Named, arguments),
        };
        return selection.Words.Any(word => word.StartsWith('-')) ? null : selection;
    }

    public bool TakesTurns(Part part) => Mode == Mode.All && Words.Length == 0 && part.When == When.Turns;

    /// <summary>Whether the run includes the part regardless of the time limit.</summary>
    public bool Requires(Part part) => part.Kind != PartKind.Build && (Words.Length > 0
        ? Words.Any(word => part.Name.Contains(word, StringComparison.Ordinal))
        : Mode == Mode.Quick ? part.When == When.Quick : !TakesTurns(part));

    /// <summary>Sets the variables from which the builds, tests and scripts learn the mode.</summary>
    public void SetEnvironment()
    {
        if (Mode == Mode.Quick) Environment.SetEnvironmentVariable("KV_PROGRAMS", "solution");
        if (Mode == Mode.Full) Environment.SetEnvironmentVariable("KV_TEST_SIZE", "full");
        if (Mode is not (Mode.All or Mode.Full)) return;
        Environment.SetEnvironmentVariable("KV_NATIVE_SYMBOLS", "no");
        if (string.IsNullOrEmpty(Environment.GetEnvironmentVariable("KV_NATIVE")))
            Environment.SetEnvironmentVariable("KV_NATIVE", "yes");
    }

    private static int? Number(string variable) => Environment.GetEnvironmentVariable(variable) switch
    {
        null or "" => null,
        var text => int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            ? number : throw new FormatException($"{variable}: '{text}' is not a whole number."),
    };
}
