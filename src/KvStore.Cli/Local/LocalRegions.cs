using System.Globalization;

namespace KvStore.Cli.Local;

/// <summary>The regions of a local cluster and the simulated distance between them.</summary>
/// <param name="Names">The regions, which are assigned to the nodes round-robin. A name may be repeated.</param>
/// <param name="RoundTripMilliseconds">The round trip between any two regions, or 0 for no delay.</param>
/// <param name="JitterMilliseconds">The greatest random addition to a round trip.</param>
internal sealed record LocalRegions(List<string> Names, int RoundTripMilliseconds, int JitterMilliseconds)
{
    /// <summary>
    /// The limit for the round trip and for the jitter. Their sum must stay below one second, the longest round trip
    /// that nodes measure.
    /// </summary>
    private const int DelayMillisecondsMax = 400;
    private const int NameLengthMax = 63;
    private const int UsualElectionTimeoutMilliseconds = 500;

    /// <summary>
    /// The minimum election timeout, in round trips. A node warns below five round trips, and the round trip that it
    /// measures is slightly longer than the configured delay.
    /// </summary>
    private const int RoundTripsPerElectionTimeout = 6;

    /// <returns>Null if none of the options is given.</returns>
    /// <exception cref="CommandException">An option is invalid, or requires another option that is missing.</exception>
    public static LocalRegions? Parse(string? names, string? roundTrip, string? jitter)
    {
        if (roundTrip is not null && names is null)
            throw new CommandException(ExitCode.Usage, "--round-trip requires --regions, such as --regions eu,us,ap");
        if (jitter is not null && roundTrip is null)
            throw new CommandException(ExitCode.Usage, "--jitter requires --round-trip, such as --round-trip 60ms");
        return names is null ? null : new LocalRegions(
            [.. names.Split(',', StringSplitOptions.TrimEntries).Select(name => CheckedName(name, "--regions"))],
            Milliseconds(roundTrip, "--round-trip"), Milliseconds(jitter, "--jitter"));
    }

    /// <exception cref="CommandException">A node would refuse the name.</exception>
    public static string CheckedName(string name, string option) =>
        name.Length is > 0 and <= NameLengthMax && name.All(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_' or '.')
            ? name : throw new CommandException(ExitCode.Usage,
                $"{option}: '{name}' is not a valid region; expected 1 to {NameLengthMax} ASCII letters, digits, "
                + "hyphens, underscores and dots");

    /// <summary>Assigns the node to the region, and to a zone that no other node uses.</summary>
    public static LocalNode Locate(LocalNode node, string? region, IEnumerable<LocalNode> others) =>
        region is null ? node : node with
        {
            Region = region,
            Zone = string.Create(CultureInfo.InvariantCulture,
                $"{region}-{others.Count(other => other.Region == region) + 1}"),
        };

    public string RegionOf(int node) => Names[(node - 1) % Names.Count];

    /// <summary>The options of <c>kvctl local up</c> that create this layout.</summary>
    public string ToOptions() => $"--regions {string.Join(',', Names)}"
        + (RoundTripMilliseconds > 0 ? $" --round-trip {RoundTripMilliseconds}ms" : "")
        + (JitterMilliseconds > 0 ? $" --jitter {JitterMilliseconds}ms" : "");

    /// <summary>
    /// Adds the settings with which a node delays its own connections. It then listens on a second loopback address,
    /// so the delay needs no further ports.
    /// </summary>
    public NodeConfig WithDelay(NodeConfig config)
    {
        if (RoundTripMilliseconds == 0) return config;
        var election = RoundTripsPerElectionTimeout * (RoundTripMilliseconds + JitterMilliseconds);
        return config with
        {
            ClientListenAddress = Behind(config.ClientAddress), PeerListenAddress = Behind(config.PeerAddress),
            TestRoundTripMilliseconds = RoundTripMilliseconds, TestJitterMilliseconds = JitterMilliseconds,
            ElectionTimeoutMinMilliseconds = election > UsualElectionTimeoutMilliseconds ? election : null,
            ElectionTimeoutMaxMilliseconds = election > UsualElectionTimeoutMilliseconds ? 2 * election : null,
        };

        static string Behind(string address) => $"127.0.0.2{address[address.LastIndexOf(':')..]}";
    }

    private static int Milliseconds(string? text, string option)
    {
        if (text is null) return 0;
        var milliseconds = Math.Round(Durations.Parse(text, option).TotalMilliseconds);
        return milliseconds is >= 1 and <= DelayMillisecondsMax ? (int)milliseconds
            : throw new CommandException(ExitCode.Usage,
                $"{option} is {text}; it must be between 1ms and {DelayMillisecondsMax}ms");
    }
}
