using System.Globalization;
using KvStore.Client;
using KvStore.Jepsen.Recording;

namespace KvStore.Jepsen.Workloads;

/// <summary>
/// Runs the register workload beside large values that fill two log files, which the nodes compress before and during
/// the faults. Every large value must stay readable, and the run fails if nothing is compressed.
/// </summary>
internal sealed class CompressionWorkload : IWorkload
{
    /// <summary>
    /// A log file holds 48 values, so one file is complete before the faults, and one just after they begin.
    /// </summary>
    private const int ValueBytes = 1 << 20, InitialValues = 92, Values = 100;
    private const int ReplicasMin = 3;
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(50), FinishTimeMax = TimeSpan.FromMinutes(5);

    private readonly RegisterWorkload _registers = new();
    private WorkloadContext _site = null!;
    private Task _writing = Task.CompletedTask;
    private volatile bool _isStopping;
    private volatile string _lastError = "none";

    public async Task PrepareAsync(WorkloadContext site, CancellationToken cancellationToken)
    {
        _site = site;
        for (var number = 0; number < InitialValues; number++)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (!await FinalReads.RepeatAsync(() => TryPutAsync(number)))
                throw new TimeoutException($"{KeyOf(number)} could not be written; last error: {_lastError}");
        }
        _writing = Task.Run(WriteAsync, CancellationToken.None);
    }

    public Task StepAsync(RecordingClient actor, CancellationToken stop) => _registers.StepAsync(actor, stop);

    public async Task<bool> FinishAsync(RecordingClient actor)
    {
        for (var waited = TimeSpan.Zero; !_writing.IsCompleted || !HasEachReplicaCompressed(); waited += Pause)
        {
            if (_writing.IsFaulted) break;
            if (waited > FinishTimeMax)
                throw new TimeoutException($"no log file was compressed on some node; last error: {_lastError}");
            await Task.Delay(Pause);
        }

        await _writing;
        for (var number = 0; number < Values; number++)
            if (!await FinalReads.RepeatAsync(() => TryAsync(() => CheckAsync(number)))) return false;
        return await _registers.FinishAsync(actor);
    }

    public async Task CleanUpAsync()
    {
        _isStopping = true;
        // A failure was either reported by FinishAsync, or the run has already failed for another reason.
        await _writing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static string KeyOf(int number) => string.Create(CultureInfo.InvariantCulture, $"large/{number}");

    /// <summary>Returns random hexadecimal digits, which compress to about half of their size.</summary>
    private static string ValueOf(int number)
    {
        var bytes = new byte[ValueBytes / 2];
        new Random(number).NextBytes(bytes);
        return Convert.ToHexString(bytes);
    }

    /// <summary>Writes the remaining values, and after each reads one that has left the record memory.</summary>
    private async Task WriteAsync()
    {
        for (var number = InitialValues; number < Values && !_isStopping;)
        {
            if (await TryPutAsync(number)) number++;
            await TryAsync(() => CheckAsync(number % InitialValues));
            await Task.Delay(Pause);
        }
    }

    private Task<bool> TryPutAsync(int number) =>
        TryAsync(async () => await _site.Client.Current.PutAsync(KeyOf(number), ValueOf(number)));

    private async Task CheckAsync(int number)
    {
        if ((await _site.Client.Current.GetAsync(KeyOf(number)))?.ValueText != ValueOf(number))
            throw new InvalidOperationException($"{KeyOf(number)} has lost its acknowledged value");
    }

    private async Task<bool> TryAsync(Func<Task> call)
    {
        try
        {
            await call();
            return true;
        }
        catch (KvException failure)
        {
            _lastError = failure.Message;
            return false;
        }
    }

    private bool HasEachReplicaCompressed() =>
        Directory.EnumerateDirectories(_site.Directory, "node-*")
            .Count(home => ((string[])["hlog.log.*.z", "hlog.log.*.z.enc-*"])
                .Any(pattern => Directory.EnumerateFiles(home, pattern, SearchOption.AllDirectories).Any()))
        >= Math.Min(ReplicasMin, _site.Endpoints.Count);
}
