using System.Text.Json.Nodes;
using KvStore.Jepsen.Processes;
using KvStore.Jepsen.Recording;

namespace KvStore.Jepsen.Workloads.AcrossRanges;

/// <summary>
/// Runs <see cref="CrossBankWorkload"/> while kvctl exports the bank repeatedly. Every export must outlast the faults,
/// and is audited.
/// </summary>
internal sealed class BankExportWorkload : IWorkload
{
    private const double PauseGrowth = 1.2;
    private static readonly TimeSpan FirstPause = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan ExportTimeMax = TimeSpan.FromMinutes(5);

    private readonly CrossBankWorkload _bank = new();
    private readonly TaskCompletionSource _loadStarted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _loadStopped = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly List<(JsonArray Period, JsonNode State)> _exports = [];
    private Task _exporting = Task.CompletedTask;

    public async Task PrepareAsync(WorkloadContext site, CancellationToken cancellationToken)
    {
        await _bank.PrepareAsync(site, cancellationToken);

        // A running export cannot follow the change from plaintext to TLS that --secure makes.
        if (site.Cluster.Certificates is null) _exporting = ExportUntilStoppedAsync(site, cancellationToken);
    }

    public Task StepAsync(RecordingClient actor, CancellationToken stop)
    {
        _loadStarted.TrySetResult();
        return _bank.StepAsync(actor, stop);
    }

    public async Task<bool> FinishAsync(RecordingClient actor)
    {
        _loadStopped.TrySetResult();
        if (!await _bank.FinishAsync(actor)) return false;

        // The exports are recorded after the final audit, so that they do not affect the measured recovery times.
        await _exporting;
        foreach (var (period, state) in _exports)
            await actor.ReadAsync("", BankHistory.Export, period, _ => Task.FromResult<JsonNode?>(state));
        return true;
    }

    public async Task CleanUpAsync()
    {
        _loadStopped.TrySetResult();

        // A failure was either reported by FinishAsync, or the run has already failed for another reason.
        await _exporting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Each export has more receipts than the last, so the pause grows to limit the history's size.</summary>
    private async Task ExportUntilStoppedAsync(WorkloadContext site, CancellationToken cancellationToken)
    {
        // The recorder's clock starts again when the load begins.
        await Task.WhenAny(_loadStarted.Task, _loadStopped.Task);

        for (var pause = FirstPause; !_loadStopped.Task.IsCompleted; pause *= PauseGrowth)
        {
            var from = site.Recorder.Now;
            if (await TryExportAsync(site, cancellationToken) is { } lines)
                _exports.Add((new JsonArray(from, site.Recorder.Now), Bank.DescribeExport(lines)));

            await Task.WhenAny(Task.Delay(pause, cancellationToken), _loadStopped.Task);
        }
    }

    /// <summary>Returns null if a nemesis has killed all nodes, because kvctl then does not wait for one.</summary>
    private static async Task<string?> TryExportAsync(WorkloadContext site, CancellationToken cancellationToken)
    {
        var endpoints = string.Join(',', site.Endpoints.Select(endpoint => $"http://{endpoint}"));
        var listening = await ListeningProcesses.FindAsync(site.Cluster.Nodes, cancellationToken);

        try
        {
            return await KvctlProgram.RunAsync(["export", "--timeout", "60s", "--endpoints", endpoints],
                site.Directory, ExportTimeMax, cancellationToken);
        }
        catch (InvalidOperationException e)
            when (e.Message.Contains("kvctl: No node can be reached", StringComparison.Ordinal)
                && !listening.AnySurvives)
        {
            return null;
        }
    }
}
