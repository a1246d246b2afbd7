using Google.Protobuf;
using KvStore.Node.Admission;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.HandOffs;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;

namespace KvStore.Node.HandOffs;

/// <summary>
/// Brings the target's copy of a range up to date with this leader's replica. The target keeps the position, so a new
/// leader continues where the previous one stopped. Only the <see cref="HandOffWorker"/> uses it.
/// </summary>
internal sealed class RangeCopy(GroupReplica replica, OutgoingHandOff source, HandOffStepSender steps,
    HandOffServices services) : IDisposable
{
    /// <summary>
    /// The maximum number of catch-up rounds. Without a limit, the copy might never catch up, because writes by
    /// transactions from other groups are not throttled.
    /// </summary>
    private const int RoundsMax = 16;

    private readonly ChunkReader _reader = new(source);
    private readonly ChunkPipeline _chunks = new(source.HandOff, steps, services.Worker, services.Calls.RoundTrips);
    private readonly RedundancyGuard _guard = new(source, steps, services);
    private readonly HandOffWorker _worker = services.Worker;
    private readonly BackgroundAdmission _admission = services.Admission;
    private readonly TransferShare _share = new(services.Admission.Limit);
    private HandOffProgress _target = new();
    /// <summary>The index of the last step in the target's log.</summary>
    private LogIndex _targetIndex;
    private long _bytesCopied;

    /// <summary>
    /// The throttling ratio: the number of bytes that must be copied for each byte that clients may write to the range.
    /// It is zero while writes are not throttled.
    /// </summary>
    private int _slowdown;

    /// <summary>How long the target may leave a step unanswered.</summary>
    public required TimeSpan TimeLimit { get; set; }

    /// <summary>The number of bytes copied so far. Thread-safe.</summary>
    public long BytesCopied => Volatile.Read(ref _bytesCopied);

    private HandOff HandOff => source.HandOff;

    private ulong SourceTime => replica.GroupTimeAt(_worker.Now);

    /// <summary>
    /// Asks the target group how much of the range it already has. Fails early if too few of the target's replicas
    /// could store the data.
    /// </summary>
    public async Task ReadPositionAsync()
    {
        await SendAsync(HandOffSteps.Stage(HandOff));
        await _guard.AwaitCopiesAsync(_targetIndex, TimeLimit);
    }

    /// <summary>
    /// Copies the range in rounds, until a round is so small that the remaining writes can be copied during the write
    /// pause.
    /// </summary>
    public async Task CatchUpAsync()
    {
        var previous = long.MaxValue;
        for (var round = 0; round < RoundsMax;)
        {
            var bytes = await CopyRoundAsync(CopyThrottling.Limited);
            var hadLeases = _target.UnsettledLeases > 0;
            await SettleLeasesAsync();
            // Wait for the target's slowest replica now, so that waiting for it does not prolong the write pause later.
            await _guard.AwaitCopiesAsync(_targetIndex, TimeLimit);
            // A round that the shared rate limit has delayed does not count. Many writes may have arrived meanwhile,
            // which would prolong the write pause, and the delay is no reason to throttle the writers.
            var wasDelayed = _share.WasDelayed;
            _share.BeginNextRound();
            if (wasDelayed) continue;
            // Stop once a copy round has transferred little data. If the first round had to register leases with the
            // target, run another round anyway, because many writes may have arrived during the registration.
            if (bytes <= _chunks.Capacity && (round > 0 || !hadLeases)) return;
            if (bytes > previous / 4 * 3) SlowWriters();
            previous = bytes;
            round++;
        }
    }

    /// <summary>Copies everything that the source has published so far. Returns the number of bytes.</summary>
    public async Task<long> CopyRoundAsync(CopyThrottling speed)
    {
        var (through, before) = (source.Store.Revision.Value, _bytesCopied);
        while (_target.Position.Revision <= through)
        {
            var next = _chunks.End ?? _target.Position;
            if (next.Revision > through || !_chunks.HasRoom) await TakeAnswerAsync();
            else if (speed == CopyThrottling.Limited && _admission.NextChunkAt(_worker.Now) is var at
                && at - _worker.Now is { Ticks: > 0 } wait)
                await _worker.DelayAsync(wait);
            else if (speed == CopyThrottling.Limited && _share.Delay(_worker.Now) is { Ticks: > 0 } delay)
                await _worker.DelayAsync(delay);
            else await SendChunkAsync(next, speed);
        }
        return _bytesCopied - before;
    }

    /// <summary>Sends the rest of a closed range. Afterwards the hand-off may be committed.</summary>
    public async Task SealAsync(OutgoingHandOff closed)
    {
        var until = _worker.Now + TimeLimit;
        while (!_target.Sealed)
        {
            var before = _target;
            await CopyRoundAsync(CopyThrottling.Unlimited);
            await SettleLeasesAsync();
            await SendAsync(HandOffSteps.Seal(closed, _target.StateBytes, SourceTime));
            if (!_target.Equals(before)) until = _worker.Now + TimeLimit;
            else if (_worker.Now >= until)
                throw new StepFailedException(StepFailure.Refused, "the target group did not accept the closed range");
        }
        await _guard.AwaitCopiesAsync(_targetIndex, TimeLimit);
    }

    public void StopSlowingWriters()
    {
        (_slowdown, replica.Throttle) = (0, null);
        services.Waits.Wake();
    }

    public void Dispose()
    {
        StopSlowingWriters();
        _reader.Dispose();
    }

    private async Task SendChunkAsync(RecordPosition from, CopyThrottling speed)
    {
        // Use small chunks only while no writer is waiting for the copy, because each chunk costs a consensus round.
        var chunk = await ReadChunkAsync(from, speed == CopyThrottling.Limited && _slowdown == 0
            ? _admission.PieceBytes(HandOffSteps.ChunkBytes, _worker.Now) : HandOffSteps.ChunkBytes);
        var bytes = chunk.Records.Sum(record => record.Length);
        _admission.ChargeChunk(bytes, _worker.Now);
        _share.Charge(bytes, _worker.Now);
        _chunks.Send(chunk, bytes, TimeLimit);
    }

    private async Task TakeAnswerAsync()
    {
        var (bytes, report) = await _chunks.TakeAsync();
        if (report is not null) (_target, _targetIndex) = report.Value;
        services.Counts.CountCopy(bytes);
        Volatile.Write(ref _bytesCopied, _bytesCopied + bytes);
        if (_slowdown == 0) return;
        replica.Throttle?.Allow(bytes / _slowdown);
        services.Waits.Wake();
    }

    private async Task<StageRecords> ReadChunkAsync(RecordPosition from, int bytesMax)
    {
        try
        {
            return _reader.Read(from, replica.KeyTimeAt(_worker.Now), bytesMax);
        }
        catch (RecordCorruptException corruption)
        {
            // Reporting the corruption makes the replica transfer its leadership, and the next leader continues the
            // copy. The hand-off is aborted only if this replica is still the leader after the delay.
            replica.ReportCorruption(corruption);
            await _worker.DelayAsync(services.Options.LeaderTimeout);
            throw new StepFailedException(StepFailure.Refused,
                $"no replica has taken over from the corrupt one on node {services.Options.Id}: {corruption.Message}");
        }
    }

    private void SlowWriters()
    {
        _slowdown = Math.Max(4, _slowdown * 2);
        replica.Throttle ??= new WriteThrottle(HandOff.Source.Id);
    }

    /// <summary>
    /// Registers the target group with the groups that own the leases to which the copied keys are attached.
    /// </summary>
    private async Task SettleLeasesAsync()
    {
        var (asked, unusable) = (new List<LeaseTicket>(), new UnusableLeases());
        while (_target.UnsettledLeases > 0)
        {
            await SendAsync(HandOffSteps.AdmitLeases(HandOff, asked, unusable));
            (asked, unusable) = ([.. _target.Announced], new UnusableLeases());
            foreach (var (owner, command) in HandOffSteps.RegisterLeases(HandOff, asked))
                unusable.MergeFrom((await steps.RunAsync(owner, command, TimeLimit)).Response ?? []);
        }
    }

    private async Task SendAsync(GroupCommand step)
    {
        _target = HandOffSteps.ProgressOf(await steps.RunAsync(HandOff.TargetGroup, step, TimeLimit));
        _targetIndex = steps.LastIndex;
    }
}
