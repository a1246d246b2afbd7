using KvStore.Client;

namespace KvStore.Cli.Tests;

/// <summary>Two clusters of one real node each, either of which can follow the other's continuous backup.</summary>
internal sealed class TwoSites : IAsyncDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("kvstore-sites-").FullName;
    private readonly List<Task> _commands = [];
    private CancellationTokenSource _stop = new();

    /// <summary>The only kind of read that a standby serves.</summary>
    public static KvReadOptions Stale { get; } = new() { Consistency = KvConsistency.Stale };

    public SingleNode A { get; } = new();

    public SingleNode B { get; } = new();

    /// <summary>The location of the newest backup.</summary>
    public string Location { get; private set; } = "";

    public static async Task<TwoSites> StartAsync()
    {
        var sites = new TwoSites();
        sites.B.Options = sites.B.Options with { Token = "site-b" };
        await Task.WhenAll(sites.A.InitializeAsync(), sites.B.InitializeAsync());
        return sites;
    }

    public static async Task<string> RunAsync(SingleNode site, params string[] arguments)
    {
        var run = await CliRun.OfAsync([.. arguments, "--timeout", "1m"], site.Endpoint);
        Assert.True(run.ExitCode == 0, run.Error);
        return run.Output;
    }

    /// <summary>Connects a client that lists both sites.</summary>
    public Task<KvClient> ConnectAsync() => SingleNode.ConnectAsync([A.Endpoint, B.Endpoint]);

    /// <summary>Makes the empty site a standby of the other one, and waits until it has caught up.</summary>
    public Task FollowAsync(SingleNode standby)
    {
        Location = Directory.CreateDirectory(Path.Combine(_root, $"{_commands.Count}")).FullName;
        StartCommands(standby);
        return WithBothAsync("verify", standby);
    }

    /// <summary>Starts the backup and the follower.</summary>
    public void StartCommands(SingleNode standby)
    {
        Start(OtherThan(standby), "backup", "run", Location, "--every", "200ms");
        Start(standby, "standby", "run", Location);
    }

    public async Task StopCommandsAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_commands);
        _stop.Dispose();
        _stop = new();
    }

    public Task WithBothAsync(string command, SingleNode standby) =>
        RunAsync(standby, "standby", command, Location, "--primary", OtherThan(standby).Endpoint);

    /// <summary>Stops a site, the backup and the follower.</summary>
    public async Task LoseAsync(SingleNode site)
    {
        await StopCommandsAsync();
        await site.StopAsync();
    }

    /// <summary>Starts a site again without its data. It keeps its settings, and therefore its cluster id.</summary>
    public async Task WipeAsync(SingleNode site)
    {
        await LoseAsync(site);
        Directory.Delete(site.Options.DataDirectory, recursive: true);
        await site.InitializeAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await LoseAsync(A);
        await Task.WhenAll(A.DisposeAsync(), B.DisposeAsync());
        _stop.Dispose();
        Directory.Delete(_root, recursive: true);
    }

    private SingleNode OtherThan(SingleNode site) => site == A ? B : A;

    private void Start(SingleNode site, params string[] arguments) => _commands.Add(
        Task.Run(() => CliRun.OfBytesAsync([.. arguments, "--timeout", "1m"], site.Endpoint, [], null, _stop.Token)));
}
