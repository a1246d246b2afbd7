using KvStore.Node.Admission;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.Storage.Scrubbing;
using Microsoft.Extensions.Logging;

namespace KvStore.Node.Scrubbing;

/// <summary>
/// Verifies all stored data of a node in passes, one small step per iteration. It repeats the repair of each corrupt
/// file until the file passes verification or no longer exists (docs/operating/corruption.md).
/// </summary>
internal sealed class Scrubber : NodeWorker
{
    /// <summary>After so many failed attempts to read an item, the pass reports the item and continues.</summary>
    private const int AttemptsMax = 3;
    private const string UnreadableRemedy = "Check the disk, the permissions and the limit on open files.";

    /// <summary>
    /// The factor by which scrubbed bytes are multiplied when they are charged to the background budget. A scrub is not
    /// urgent, so it gets only a fraction of the minimum rate that the budget guarantees for copying data.
    /// </summary>
    private const long BudgetFactor = 5;

    private static readonly TimeSpan StartDelay = TimeSpan.FromSeconds(5), SaveInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(10), StepPause = TimeSpan.FromMilliseconds(5);
    private static readonly TimeSpan ScheduleCheckInterval = TimeSpan.FromMinutes(1);

    private readonly string _directory;
    private readonly NodeServices _services;
    private readonly ScrubItems _items;
    private readonly BackgroundAdmission _admission;
    private readonly ILogger _logger;
    private readonly List<(ScrubItem Item, long Position, string Path)> _unrepaired = [];
    private volatile ScrubStatus _status;
    /// <summary>
    /// The number of the newest request, starting at 1. A request is pending while its number is above
    /// <see cref="_served"/>.
    /// </summary>
    private long _requested;
    private long _served;
    /// <summary>The number of the scrub request that started the current pass.</summary>
    private long _serving;
    /// <summary>
    /// The end of the current item when the pass reached it. The pass stops there, so that writes cannot prolong it.
    /// </summary>
    private (IScrubTarget? Target, long End) _limit;
    private int _failedAttempts;
    private MonotonicTime _nextStep;
    private MonotonicTime _nextSave;
    private MonotonicTime _nextRepair;

    public Scrubber(ScrubOptions options, string directory, NodeServices services, ScrubItems items,
        BackgroundAdmission admission, NodeFailure failure) : base("scrub", failure)
    {
        (Options, _directory, _services, _items, _admission) = (options, directory, services, items, admission);
        _logger = services.Loggers.CreateLogger<Scrubber>();
        _status = new ScrubStatus(ScrubProgress.Read(services.FileSystem, directory) ?? new(0, UnixTime, null, 0));
        _nextStep = services.Time.Now + StartDelay;
    }

    public ScrubOptions Options { get; }

    public ScrubStatus Status => _status;

    public override bool IsLowPriority => true;

    private long UnixTime => _services.WallClock().ToUnixTimeSeconds();

    private ScrubProgress Progress { get => _status.Progress; set => _status = _status with { Progress = value }; }

    /// <summary>Starts a complete pass, or joins a requested pass that is still running. Thread-safe.</summary>
    /// <returns>The number to pass to <see cref="IsServed"/>.</returns>
    public long Request()
    {
        var request = Volatile.Read(ref _served) + 1;
        Interlocked.CompareExchange(ref _requested, request, request - 1);
        Wake();
        return request;
    }

    public bool IsServed(long request) => Volatile.Read(ref _served) >= request;

    protected override MonotonicTime? RunIteration()
    {
        var now = _services.Time.Now;
        if (_unrepaired.Count > 0 && now >= _nextRepair) ContinueRepairs(now);
        if (Volatile.Read(ref _requested) is var requested && requested > _serving)
        {
            (_serving, _nextStep) = (requested, now);
            BeginPass();
        }

        if (now < _nextStep) return _nextStep;
        if (Progress.Item is null && IsDue) BeginPass();
        if (Progress.Item is null) return now + (_unrepaired.Count > 0 ? RetryDelay : ScheduleCheckInterval);
        return _nextStep = now + Step(Progress.Item, now);
    }

    /// <summary>
    /// Does nothing, because no caller waits on this worker. Callers poll, and will see that the node has stopped.
    /// </summary>
    protected override void Abandon(NodeError error)
    {
    }

    /// <summary>
    /// Whether a scheduled pass is due. A start time in the future means that the clock was set back, and also makes a
    /// pass due.
    /// </summary>
    private bool IsDue => Options.Interval > TimeSpan.Zero
        && UnixTime - Progress.Started is var age && (age < 0 || age >= Options.Interval.TotalSeconds);

    private void BeginPass()
    {
        _limit = default;
        _status = _status with
        {
            Progress = Progress with { Started = UnixTime, Item = ScrubProgress.FirstItem, Position = 0 },
            PassBytes = 0, PassFindings = [],
        };
    }

    /// <returns>The time until the next step may start.</returns>
    private TimeSpan Step(string name, MonotonicTime now)
    {
        if (_items.All().Find(each => string.CompareOrdinal(each.Name, name) >= 0) is not { } item)
        {
            CompletePass();
            return StepPause;
        }

        var position = item.Name == name ? Progress.Position : 0;
        if (_limit.Target != item.Target) _limit = (item.Target, item.Target.End);
        ScrubStep step;
        try
        {
            step = item.Target.Verify(position);
        }
        catch (CorruptFileException corruption)
        {
            Report(item, position, corruption, now);
            step = ScrubStep.Last(0);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            if (++_failedAttempts < AttemptsMax)
            {
                ScrubLogMessages.Postponed(_logger, item.Name, failure.Message);
                return RetryDelay;
            }

            // Report the item without starting a repair, because this failure does not prove that the data is corrupt.
            Report(item with { Repair = static () => UnreadableRemedy }, position,
                new CorruptFileException(item.Name, $"it cannot be verified: {failure.Message}"), now);
            step = ScrubStep.Last(0);
        }

        _failedAttempts = 0;
        // When the item is finished, append "!" to its name. The result sorts directly after that name, so the pass
        // continues with the next item.
        var (next, at) = step.Next >= _limit.End ? (item.Name + "!", 0) : (item.Name, step.Next);
        _status = _status with
        {
            Progress = Progress with { Item = next, Position = at },
            PassBytes = _status.PassBytes + step.Bytes, BytesTotal = _status.BytesTotal + step.Bytes,
        };
        if (now >= _nextSave) Save(Progress with { Position = item.Target.ResumePoint(at) });
        var withinLimit = TimeSpan.FromSeconds((double)step.Bytes / Options.BytesPerSecondMax);
        return new[] { StepPause, withinLimit, _admission.Charge(BudgetFactor * step.Bytes, now) - now }.Max();
    }

    private void CompletePass()
    {
        _limit = default;
        Progress = Progress with { Completed = UnixTime, Item = null, Position = 0 };
        Save(Progress);
        ScrubLogMessages.Completed(_logger, _status.PassBytes, _status.PassFindings.Count);
        Volatile.Write(ref _served, _serving);
    }

    private void Report(ScrubItem item, long position, CorruptFileException corruption, MonotonicTime now)
    {
        var finding = new ScrubFinding(corruption.Path, corruption.Problem, item.Repair());
        ScrubLogMessages.Found(_logger, finding.Path, finding.Problem, finding.Remedy);
        var isNew = _unrepaired.RemoveAll(known => known.Item.Target == item.Target) == 0;
        _unrepaired.Add((item, position, corruption.Path));
        _nextRepair = now + RetryDelay;
        _status = _status with
        {
            PassFindings = [.. _status.PassFindings, finding], Unrepaired = _unrepaired.Count,
            FindingsTotal = _status.FindingsTotal + (isNew ? 1 : 0),
        };
    }

    private void ContinueRepairs(MonotonicTime now)
    {
        _nextRepair = now + RetryDelay;
        var present = _items.All();
        foreach (var known in _unrepaired.ToArray())
        {
            if (present.Exists(item => item.Target == known.Item.Target) && !Verifies(known.Item, known.Position))
            {
                known.Item.Repair();
                continue;
            }

            _unrepaired.Remove(known);
            ScrubLogMessages.Repaired(_logger, known.Path);
        }

        _status = _status with { Unrepaired = _unrepaired.Count };
    }

    private static bool Verifies(ScrubItem item, long position)
    {
        try
        {
            return item.Target.Verify(position).Next != position;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <summary>
    /// Writes the progress file. It need not be durable, because without it a restart only repeats some work.
    /// </summary>
    private void Save(ScrubProgress progress)
    {
        _nextSave = _services.Time.Now + SaveInterval;
        try
        {
            progress.Write(_services.FileSystem, _directory);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            ScrubLogMessages.Postponed(_logger, "its progress file", failure.Message);
        }
    }
}
