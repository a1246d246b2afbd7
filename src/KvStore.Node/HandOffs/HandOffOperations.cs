using KvStore.Node.Calls;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.HandOffs;

/// <summary>Begins and observes splits, moves and merges of ranges. Any node can do so. Thread-safe.</summary>
public sealed class HandOffOperations
{
    private readonly HandOffServices _services;
    private readonly HandOffScheduler _leaders;

    internal HandOffOperations(HandOffServices services, HandOffScheduler leaders) =>
        (_services, _leaders) = (services, leaders);

    internal HandOffServices Services => _services;

    internal HandOffCounts Counts => _services.Counts;

    private ClusterMap? Map => _services.View().Map;

    /// <summary>Records a hand-off in the cluster map and returns its id. The source's leader then drives it.</summary>
    /// <param name="begin">A BeginHandOff or a BeginMerge. It needs a request id, because it may be sent twice.</param>
    /// <param name="deadline">The time by which the meta group must have answered.</param>
    /// <exception cref="NodeException">The map forbids the hand-off, or the meta group did not answer.</exception>
    public async Task<ulong> BeginAsync(ChangeClusterMap begin, MonotonicTime deadline)
    {
        var done = new TaskCompletionSource<ulong>(TaskCreationOptions.RunContinuationsAsynchronously);
        _services.Calls.Call(GroupId.Meta, new GroupCommand { ChangeClusterMap = begin }, deadline,
            CallRetry.UntilAnswered, (_, result, error) =>
            {
                if (error is null && result.Status == CommandStatus.Ok) done.SetResult(result.Id);
                else done.SetException(new NodeException(error ?? NodeError.OfRefusedChange(result)));
            });
        return await done.Task;
    }

    /// <summary>
    /// Waits until the hand-off has ended in this node's map, or until the deadline. Returns the hand-off as the map
    /// has it then, or null if the map does not have it.
    /// </summary>
    public async Task<HandOff?> WaitAsync(ulong id, MonotonicTime deadline)
    {
        await _services.Waits.WaitAsync(
            () => Map is { } map && map.Revision >= id && map.HandOffs.All(running => running.Id != id), deadline);
        return Map?.FindHandOff(id);
    }

    /// <summary>Returns the progress of a hand-off that this node is driving, and otherwise null.</summary>
    public CopyProgress? ProgressOf(ulong id) => _leaders.ProgressOf(id);
}
