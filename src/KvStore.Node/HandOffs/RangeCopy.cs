using KvStore.Node.Replicas;
using KvStore.Node.Snapshots;
using KvStore.StateMachine.HandOffs;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.HandOffs;

/// <summary>
/// Brings the target's copy of a range up to date with this leader's replica. The target keeps the position, so a new
/// leader continues where the previous one stopped. Only the <see cref="HandOffWorker"/> uses it.
/// </summary>
internal sealed class RangeCopy(GroupReplica replica, OutgoingHandOff source, StepCalls steps, HandOffWorker worker,
    CopyPace pace, HandOffCounts counts, HandOffWaits waits) : IDisposable
{
    /// <summary>Transactions from other groups are not throttled, so the rounds need a limit.</summary>
    private const int RoundsMax = 16;

    private readonly ChunkReader _reader = new(source);
    private HandOffProgress _target = new();
    private long _bytesCopied;

    /// <summary>The writers may add one byte per this many copied bytes. Zero while they are not throttled.</summary>
    private int _slowdown;

    /// <summary>How long the target may leave a step unanswered.</summary>
    public required TimeSpan Patience { get; set; }

    /// <summary>Thread-safe.</summary>
    public long BytesCopied => Volatile.Read(ref _bytesCopied);

    private HandOff HandOff => source.HandOff;

    private ulong SourceTime => replica.GroupTimeAt(worker.Now);

    public Task ReadPositionAsync() => SendAsync(HandOffSteps.Stage(HandOff));

    /// <summary>Copies in rounds until one round is so small that the next one fits into the write pause.</summary>
    public async Task CatchUpAsync()
    {
        var previous = long.MaxValue;
        for (var round = 0; round < RoundsMax; round++)
        {
            var bytes = await CopyRoundAsync(CopySpeed.Limited);
            var hadLeases = _target.UnsettledLeases > 0;
            await SettleLeasesAsync();
            // The first round and the first registration of leases may take long, however few bytes they had.
            if (bytes <= HandOffSteps.ChunkBytes && (round > 0 || !hadLeases)) return;
            if (bytes > previous / 4 * 3) SlowWriters();
            previous = bytes;
        }
    }

    /// <summary>Copies everything that the source has published so far. Returns the number of bytes.</summary>
    public async Task<long> CopyRoundAsync(CopySpeed speed)
    {
        var (through, before) = (source.Store.Revision.Value, _bytesCopied);
        while (_target.Position.Revision <= through)
        {
            while (speed == CopySpeed.Limited && !pace.Allows(worker.Now))
                await worker.DelayAsync(pace.Next - worker.Now);
            // Each chunk takes a consensus round, so small ones are only for a copy that no writer waits for.
            var chunk = _reader.Read(_target.Position, SourceTime, speed == CopySpeed.Limited && _slowdown == 0
                ? pace.ChunkBytes(HandOffSteps.ChunkBytes, worker.Now) : HandOffSteps.ChunkBytes);
            var bytes = chunk.Records.Sum(record => record.Length);
            pace.Sent(bytes, worker.Now);
            await SendAsync(HandOffSteps.Stage(HandOff, chunk));
            counts.CountCopy(bytes);
            Volatile.Write(ref _bytesCopied, _bytesCopied + bytes);
            if (_slowdown == 0) continue;
            replica.Throttle?.Allow(bytes / _slowdown);
            waits.Wake();
        }
        return _bytesCopied - before;
    }

    /// <summary>Sends the rest of a closed range. Afterwards the hand-off may be committed.</summary>
    public async Task SealAsync(OutgoingHandOff closed)
    {
        var until = worker.Now + Patience;
        while (!_target.Sealed)
        {
            var before = _target;
            await CopyRoundAsync(CopySpeed.Unlimited);
            await SettleLeasesAsync();
            await SendAsync(HandOffSteps.Seal(closed, _target.StateBytes, SourceTime));
            if (!_target.Equals(before)) until = worker.Now + Patience;
            else if (worker.Now >= until)
                throw new StepFailedException(StepFailure.Refused, "the target group did not accept the closed range");
        }
    }

    public void StopSlowingWriters()
    {
        (_slowdown, replica.Throttle) = (0, null);
        waits.Wake();
    }

    public void Dispose()
    {
        StopSlowingWriters();
        _reader.Dispose();
    }

    private void SlowWriters()
    {
        _slowdown = Math.Max(4, _slowdown * 2);
        replica.Throttle ??= new WriteThrottle(HandOff.Source.Id);
    }

    /// <summary>Registers the target with the owners of the leases that the staged keys are attached to.</summary>
    private async Task SettleLeasesAsync()
    {
        var (asked, ended) = (new List<LeaseTicket>(), new List<ulong>());
        while (_target.UnsettledLeases > 0)
        {
            await SendAsync(HandOffSteps.AdmitLeases(HandOff, asked, ended));
            (asked, ended) = ([.. _target.Announced], []);
            foreach (var (owner, command) in HandOffSteps.RegisterLeases(HandOff, asked))
                ended.AddRange(HandOffSteps.EndedLeases(await steps.RunAsync(owner, command, Patience)));
        }
    }

    private async Task SendAsync(GroupCommand step) =>
        _target = HandOffSteps.ProgressOf(await steps.RunAsync(HandOff.TargetGroup, step, Patience));
}
