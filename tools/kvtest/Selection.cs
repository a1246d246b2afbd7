namespace KvStore.TestRunner;

internal enum Mode { Quick, Named, All, Full }

/// <summary>The parts and the mode that the command line asks for.</summary>
internal sealed record Selection(Mode Mode, string[] Words)
{
    public string Solution => Mode == Mode.Quick ? "tests/Tests.slnf" : "KvStore.sln";

    public bool RunsAnalyzers => Mode is Mode.All or Mode.Full;

    /// <summary>Returns null if an option is unknown or misplaced.</summary>
    public static Selection? Parse(string[] arguments)
    {
        var hasFullSize = Environment.GetEnvironmentVariable("KV_TEST_SIZE") == "full";
        Selection selection = arguments switch
        {
            [] => new(Mode.Quick, [".Tests", "three-nodes", "faults-quick"]),
            ["--all", .. var words] => new(hasFullSize ? Mode.Full : Mode.All, words),
            ["--full", .. var words] => new(Mode.Full, words),
            _ => new(Mode.Named, arguments),
        };
        return selection.Words.Any(word => word.StartsWith('-')) ? null : selection;
    }

    public bool Includes(Part part) => Words.Length == 0
        ? Mode == Mode.Full || !part.IsLong
        : Words.Any(word => part.Name.Contains(word, StringComparison.Ordinal));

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
}
