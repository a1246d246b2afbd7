using KvStore.Node.Calls;
using KvStore.Node.Locks;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Simulation.Clients;

/// <summary>Acquires and releases locks for a client, and retries with the same lease until its timeout.</summary>
internal sealed class LockCaller(SimulatedClient client)
{
    private readonly HomeCaller _home = new(client);

    /// <summary>Grants a lease. The result is an empty lease id if no group could grant one in time.</summary>
    public async Task<LeaseId> GrantAsync(string name, TimeSpan timeToLive)
    {
        var command = new GroupCommand
        {
            GrantLease = new GrantLease { TimeToLiveUs = (ulong)timeToLive.TotalMicroseconds },
        };
        var reply =
            await _home.RepeatAsync<ulong>(name,
                (node, home, answer) =>
                    node.Node.Writes.Propose(home, command, ClientBatch.DeadlineOf(node, HomeCaller.AttemptTime),
                        CallRetry.UntilAnswered,
            (_, result, error) =>
                answer(error is null ? Reply<ulong>.Of((ulong)result.Number) : Reply<ulong>.Refused(error))));
        return new LeaseId(reply.Answer);
    }

    /// <summary>Returns the token, or 0 if the lease or the client's timeout expired first.</summary>
    public Task<ulong> AcquireAsync(string name, LeaseId lease) => AcquireAsync(new LockAcquisition(name, lease));

    public async Task<ulong> AcquireAsync(LockAcquisition acquisition)
    {
        var reply =
            await _home.RepeatAsync<LockClaimResult>(acquisition.Lock,
                (node, _, answer) =>
                    node.Node.Locks.Acquire(acquisition, ClientBatch.DeadlineOf(node, HomeCaller.AttemptTime),
            (outcome, error) =>
                answer(error is null ? Reply<LockClaimResult>.Of(outcome) : Reply<LockClaimResult>.Refused(error))));
        return reply.Answer.Token;
    }

    /// <summary>Releases the lock. The reply is marked as lost if no response arrives in time.</summary>
    public Task<Reply<bool>> ReleaseAsync(string name, ulong token) =>
        _home.RepeatAsync<bool>(name,
            (node, _, answer) =>
                node.Node.Locks.Release(name, token, ClientBatch.DeadlineOf(node, HomeCaller.AttemptTime),
            (released, error) => answer(error is null ? Reply<bool>.Of(released) : Reply<bool>.Refused(error))));
}
