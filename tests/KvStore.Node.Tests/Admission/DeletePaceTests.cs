using KvStore.Node.Admission;
using KvStore.Node.Tests.StateMachine;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.Node.Time;
using KvStore.Node.Workers;
using KvStore.Raft;

namespace KvStore.Node.Tests.Admission;

public sealed class DeletePaceTests
{
    [Theory]
    [InlineData(false, 0)]
    [InlineData(true, 40)]
    public void A_large_delete_pauses_briefly_and_only_beside_client_writes(bool hasWrites, int pauses)
    {
        const int Keys = 50 * DeletePace.StepsPerPiece / 2;
        using var group = GroupHarness.WithRange(out _);
        group.Apply(GroupHarness.Batch([.. Enumerable.Range(0, Keys).Select(i => GroupHarness.Put($"a/{i}", "1"))]));
        var (admission, host) = (new BackgroundAdmission(), new RecordingHost());
        if (hasWrites) admission.ObserveWrites(TimeSpan.FromMilliseconds(1), bytes: 1, host.Now);
        group.Machine.DeleteStep = new DeletePace(admission, host, host).Step;

        var delete = new KvStore.StateMachine.Protos.Commands.TransactionOperation
        {
            Delete = new() { Key = GroupHarness.Bytes("a/"), End = GroupHarness.Bytes("a0") },
        };
        var result = group.Apply(Txn.Command(Txn.Of(delete)));

        Assert.Equal((ulong)Keys, result.Response().Results[0].Delete.Deleted);
        Assert.InRange(host.Pauses.Count, pauses, pauses * 5 / 4);
        Assert.All(host.Pauses, pause => Assert.True(pause <= DeletePace.PauseMax));
    }

    [Fact]
    public void The_pauses_of_one_delete_add_up_to_a_second_at_most()
    {
        var (admission, host) = (new BackgroundAdmission(), new RecordingHost());
        admission.ObserveWrites(TimeSpan.FromMilliseconds(1), bytes: 1, host.Now);
        var pace = new DeletePace(admission, host, host);

        for (var step = 0; step < 2 * DeletePace.PausesMax * DeletePace.StepsPerPiece; step++) pace.Step();

        Assert.InRange(host.Pauses.Sum(pause => pause.TotalMilliseconds), 990, 1000);
    }

    /// <summary>Its clock does not advance.</summary>
    private sealed class RecordingHost : IWorkerHost, ITimeSource
    {
        public List<TimeSpan> Pauses { get; } = [];

        public MonotonicTime Now => new(1_000_000_000);

        public void Pause(TimeSpan time) => Pauses.Add(time);

        public IWakeup Start(IWorker worker) => throw new NotSupportedException();

        public void DoAll(IReadOnlyList<Action> steps) => throw new NotSupportedException();

        public void Stop() => throw new NotSupportedException();
    }
}
