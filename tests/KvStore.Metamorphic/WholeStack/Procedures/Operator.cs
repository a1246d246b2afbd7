using System.CommandLine;
using KvStore.Backup.Continuous;
using KvStore.Cli;
using KvStore.Metamorphic.Stack;
using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Procedures;

/// <summary>Runs the real kvctl, kills it at seeded calls, and repeats it as its manual advises.</summary>
internal sealed class Operator(StackWorld world)
{
    private const int KillsMax = 10;

    /// <summary>The site of the kvctl whose code is running.</summary>
    private static readonly AsyncLocal<Site?> RunningAt = new();

    private readonly Dictionary<string, MemoryStorage> _locations = [];

    public LaggingMaps Maps { get; } = new(world);

    /// <summary>Whether a fault excuses only the exit codes that tell a script to try again.</summary>
    public bool RequiresTransientErrors { get; set; }

    /// <summary>
    /// Repeats a command until it succeeds, and returns the number of runs. It may fail only if it began during faults,
    /// or within the bound of a call after them.
    /// </summary>
    /// <param name="hasFinished">The error with which the command refuses to repeat a run that had finished.</param>
    /// <param name="killAt">Kills the first run when it completes.</param>
    public async Task<int> RepeatAsync(Site site, string command, string? hasFinished = null, int killsMax = KillsMax,
        Task? killAt = null)
    {
        for (var attempt = 0; ; attempt++)
        {
            var mustSucceed = world.Sites.All(each => each.IsSettled);
            var calls = attempt < killsMax ? world.Random.Next(4 + (6 * attempt)) : -1;
            var (exitCode, errors) = await RunAsync(site, command, calls, attempt == 0 ? killAt : null);
            if (exitCode == 0
                || (attempt > 0 && hasFinished is not null && errors.Contains(hasFinished, StringComparison.Ordinal)))
                return attempt + 1;
            if (RequiresTransientErrors
                && (ExitCode?)exitCode is not (null or ExitCode.Unavailable or ExitCode.Deadline))
                throw new ViolationException($"kvctl {command} has reported a passing fault as permanent: {errors}");
            if (exitCode is not null && mustSucceed && world.Sites.All(each => each.IsSettled))
                throw new ViolationException($"kvctl {command} has failed without any fault: {errors}");
            await world.PassUpToAsync(1);
        }
    }

    /// <summary>Keeps a command running, as a supervisor does. Returns the action that stops it.</summary>
    public Action Supervise(Site site, string command)
    {
        var stop = new TaskCompletionSource();
        world.Application.Run(async () =>
        {
            while (!stop.Task.IsCompleted)
            {
                var calls = world.Primary.IsCalm ? -1 : world.Random.Next(16 << world.Random.Next(6));
                var (exitCode, errors) = await RunAsync(site, command, calls, stop.Task);
                if (!MayExit(site, (ExitCode?)exitCode))
                    world.Findings.Report("supervisor", $"kvctl {command} has exited with {exitCode}: {errors}");
                await world.PassUpToAsync(1);
            }
        });
        return stop.SetResult;
    }

    /// <summary>
    /// Makes one site's lookups miss all later files of a location's logs, as NFS does while it caches missing names.
    /// Listings still show them. Returns the action that ends this.
    /// </summary>
    public Action CacheMissingNames(Site site, string location)
    {
        var storage = StorageAt(location);
        var known = storage.Files.Keys.ToHashSet();
        storage.IsCachedAsMissing = name => RunningAt.Value == site && !known.Contains(name)
            && name.StartsWith(LogFolder.Parent, StringComparison.Ordinal);
        return () => storage.IsCachedAsMissing = static _ => false;
    }

    public MemoryStorage StorageAt(string location) => _locations.GetValueOrDefault(location)
        ?? (_locations[location] = new MemoryStorage(new KvctlLife(), world.Application));

    /// <summary>Runs a program in a process of its own. Returns false if the process was killed.</summary>
    /// <param name="calls">The number of calls after which the process is killed, or -1.</param>
    public async Task<bool> RunProcessAsync(string name, int calls, Func<SimulatedProcess, Task> main,
        Task? stop = null)
    {
        var (process, killed) = (new SimulatedProcess(world, name), new TaskCompletionSource());
        process.Calling = () =>
        {
            if (calls-- == 0) world.Clock.After(TimeSpan.FromMicroseconds(world.Random.Next(3000)), killed.SetResult);
        };
        var running = Task.CompletedTask;
        process.Run(() => running = main(process));
        await Task.WhenAny(running, killed.Task, stop ?? killed.Task);
        process.Kill();
        if (running.IsCompleted) await running;
        return running.IsCompleted;
    }

    /// <summary>Whether a supervised command may end now. It may have retried for a while after the fault.</summary>
    private bool MayExit(Site site, ExitCode? exitCode)
    {
        var (excuses, isLost) = (world.Primary.Excuses, world.Primary.IsDestroyed);
        return exitCode switch
        {
            null or ExitCode.Ok => true,
            ExitCode.Error => IsReplaced(),
            ExitCode.Unavailable or ExitCode.Deadline =>
                IsReplaced() || site.Excuses.HadFault(needs: null, world.Now - ProgressCheck.CallBound),
            _ => false,
        };

        bool IsReplaced() => excuses.HadSwitchover() || excuses.Because("the primary is lost", isLost);
    }

    /// <summary>Returns no exit code if kvctl was killed.</summary>
    private async Task<(int? ExitCode, string Errors)> RunAsync(Site site, string command, int calls, Task? stop = null)
    {
        var (errors, exitCode) = (new StringWriter(), default(int?));
        var location = command.Split(' ').FirstOrDefault(word => word.StartsWith("backups-", StringComparison.Ordinal));
        world.Log(() => $"kvctl {command} starts");
        await RunProcessAsync($"kvctl {command}", calls, async process =>
        {
            RunningAt.Value = site;
            using var console = new CliConsole(Stream.Null, errors, input: null, static _ => null)
            {
                ConfigureClient = options =>
                {
                    var open = world.Attach(options, process).Channels!;
                    options.Channels = (url, observer, id, generation) =>
                        Maps.Wrap(open(url, observer, id, generation));
                },
                ConfigureBackups = options => options with { Storage = StorageAt(location!) },
            };
            // Kvctl.RunAsync would also take over the signals of this process.
            var invocation = new InvocationConfiguration
            {
                ProcessTerminationTimeout = null, EnableDefaultExceptionHandler = false, Error = errors,
            };
            exitCode = await Kvctl.Parse(Kvctl.Build(console), [.. command.Split(' '), "--endpoints", site.Endpoints()])
                .InvokeAsync(invocation);
        }, stop);
        world.Log(() => $"kvctl {command} {(exitCode is null ? "is killed" : $"exits with {exitCode}")}: {errors}");
        return (exitCode, errors.ToString().Trim());
    }
}
