using System.CommandLine;
using System.Text;
using System.Text.Json;
using KvStore.Cli;
using KvStore.Cli.Exchange;
using KvStore.Metamorphic.WholeStack.Procedures;
using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Catalog;

/// <summary>Runs <c>kvctl export --all-keyspaces</c>. An export that succeeds is a read of every subject.</summary>
internal sealed class Exports(StackWorld world, CatalogHistory history, IReadOnlyList<Subject> subjects)
{
    public async Task ExportAsync()
    {
        var (call, began, live) = (history.Now, world.Now, LiveKeyspaces());
        var revision = world.Primary.Core.NewestMap()?.Revision ?? 0;
        var excuses = world.Primary.Excuses;

        excuses.BeginExport();
        var (exitCode, output, errors) = await RunAsync();
        excuses.EndExport(holdsRemain: exitCode == ExitCode.Ok ? TimeSpan.Zero : ExportReader.HoldTimeToLive);

        var outcome = $"kvctl export has exited with {exitCode} after {(world.Now - began).TotalSeconds:F3} s";
        world.Log(() => $"{outcome}: {errors}");

        if (exitCode == ExitCode.Ok) Record(output, call);
        else if (exitCode is ExitCode.Unavailable or ExitCode.Deadline)
            world.Primary.Progress.Check($"{outcome} ({errors})", began: null, ProgressCheck.CallBound);
        else if (!HasDroppedSince(revision, live)) world.Findings.Report("unexpected error", $"{outcome}: {errors}");
    }

    private void Record(string output, long call)
    {
        var values = output.Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Select(line => JsonElement.Parse(line)).Where(line => !line.TryGetProperty("index", out _))
            .ToDictionary(line => line.GetProperty("keyspace").GetString()!,
                line => line.GetProperty("value").GetString());
        foreach (var subject in subjects)
            history.Read(subject.KeyRegister, values.GetValueOrDefault(subject.Name), call);
    }

    private HashSet<ulong> LiveKeyspaces() =>
    [
        .. (world.Primary.Core.NewestMap()?.Keyspaces ?? []).Where(each => each is { Drop: null, Id.IsIndex: false })
            .Select(each => each.Id.Value),
    ];

    /// <summary>Whether any client has dropped a keyspace that the export may have had to read.</summary>
    private bool HasDroppedSince(ulong revision, HashSet<ulong> wereLive)
    {
        if (world.Primary.Core.NewestMap() is not { } map) return true;
        var dropped = map.Dropped.Recent.Select(drop => drop.KeyspaceId).Concat(map.Keyspaces
            .Where(each => each is { Drop: not null, Id.IsIndex: false }).Select(each => each.Id.Value));
        return dropped.Any(id =>
            wereLive.Contains(id) || StateMachine.Placement.KeyspaceRules.CreatedAt(new(id)) > revision);
    }

    private async Task<(ExitCode ExitCode, string Output, string Errors)> RunAsync()
    {
        var (output, errors, exitCode) = (new MemoryStream(), new StringWriter(), 0);
        string[] words = ["export", Subject.Key, "--all-keyspaces", "--endpoints", world.Primary.Endpoints()];
        await new Operator(world).RunProcessAsync("kvctl export", calls: -1, async process =>
        {
            using var console = new CliConsole(output, errors, input: null, static _ => null)
            {
                ConfigureClient = options => world.Attach(options, process),
            };
            var invocation = new InvocationConfiguration
            {
                ProcessTerminationTimeout = null,
                EnableDefaultExceptionHandler = false,
                Error = errors,
            };
            exitCode = await Kvctl.Parse(Kvctl.Build(console), words).InvokeAsync(invocation);
        });
        return ((ExitCode)exitCode, Encoding.UTF8.GetString(output.ToArray()), errors.ToString().Trim());
    }
}
