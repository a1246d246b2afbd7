namespace KvStore.Bench.Suite;

/// <summary>The server program of another database.</summary>
/// <param name="Option">The name of the command-line option that gives the program's path, without its dashes.</param>
/// <param name="Given">The value of that option, or null to search the <c>PATH</c>.</param>
/// <param name="Source">Where to get the program.</param>
internal sealed record PeerProgram(string Name, string Option, string? Given, string Default, string Source,
    bool IsExcluded)
{
    private Lazy<string?>? _version;

    public string File => Given ?? Default;

    /// <summary>
    /// The name and version, such as "etcd 3.6.0". It is null if the program is not installed, or if the
    /// options exclude other databases.
    /// </summary>
    /// <exception cref="UsageException">The program that the option names does not run.</exception>
    public string? Version => IsExcluded ? null : (_version ??= new(ReadVersion)).Value;

    private string? ReadVersion()
    {
        var (code, output, errors) = new Command("sh", "-c", "\"$0\" --version", File).TryRun();
        var number = Array.Find(output.Split(' ', '=', '\n'), word => word is [>= '0' and <= '9', ..]);
        if (code == 0 && number is not null) return $"{Name} {number}";
        if (Given is not null) throw new UsageException($"--{Option}: '{Given}' reports no version: {errors}");
        Console.Error.WriteLine($"{Name} is not on the PATH and is skipped. Install {Source}, or use --{Option}.");
        return null;
    }
}
