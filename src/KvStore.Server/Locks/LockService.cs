using Google.Protobuf;
using KvStore.Node.Locks;
using KvStore.Protocol.V1.Locking;
using KvStore.Server.Access;
using KvStore.Server.Guards;
using KvStore.Server.Requests;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Locks;
using KvStore.StateMachine.Users;

namespace KvStore.Server.Locks;

/// <summary>
/// Implements kvstore.v1.Lock on every node. A node without a replica of the lock's group forwards the calls that read
/// the lock's state or wait for it to change.
/// </summary>
internal sealed class LockService(LockRequests requests, AccessGate gate)
{
    private const int WaitingDefault = 100, ListedMax = 100, ListedWaitingMax = 5;

    public Task<AcquireLockResponse> Acquire(AcquireLockRequest request, RequestContext context) =>
        requests.AcquireAsync(request, context);

    public async Task<ReleaseLockResponse> Release(ReleaseLockRequest request, RequestContext context) =>
        new()
    {
        Released =
            await requests.AnswerAsync<bool>(context,
                (deadline, completed) => requests.Locks.Release(request.Name, request.Token, deadline, completed))
                .ConfigureAwait(false),
    };

    public async Task<WithdrawClaimResponse> Withdraw(WithdrawClaimRequest request, RequestContext context)
    {
        var answer = await requests.AnswerAsync<LockClaimResult>(context,
            (deadline, completed) =>
                requests.Locks.Withdraw(request.Name, new LeaseId(request.Lease), deadline, completed))
                .ConfigureAwait(false);
        return new WithdrawClaimResponse { Token = answer.Token };
    }

    public Task<DescribeLockResponse> Describe(DescribeLockRequest request, RequestContext context) =>
        DescribeAsync(request, context.CancellationToken);

    public Task<ListLocksResponse> List(ListLocksRequest request, RequestContext context) =>
        ListAsync(request, context);

    private async Task<ListLocksResponse> ListAsync(ListLocksRequest request, RequestContext context)
    {
        var (caller, limit) = (context.Caller, request.Limit is 0 or > ListedMax ? ListedMax : (int)request.Limit);
        var locks = await requests.Locks.ListAsync(
            name => string.CompareOrdinal(name, request.After) > 0 && MayRead(name), limit + 1, ListedWaitingMax,
            context.CancellationToken).ConfigureAwait(false);
        return new ListLocksResponse
        {
            Locks = { locks.Take(limit).Select(each => new ListedLock { Name = each.Name, State = ToProto(each) }) },
            More = locks.Count > limit,
        };

        bool MayRead(string name)
        {
            var access = new AccessRequest(context.MethodName, Scope.Keys)
            {
                OnMetaGroupLoss = MetaGroupLossPolicy.UseLastKnownUsers,
            };
            KeyAccessBuilder.Lock(access, KeyPermissions.Read, name);
            return gate.Check(caller, access) is null;
        }
    }

    private async Task<DescribeLockResponse> DescribeAsync(DescribeLockRequest request,
        CancellationToken cancellationToken)
    {
        var limit = request.WaitingLimit == 0
            ? WaitingDefault : (int)Math.Min(request.WaitingLimit, LockLimits.WaitingMax);
        return ToProto(
            await requests.Locks.DescribeAsync(request.Name, limit, cancellationToken).ConfigureAwait(false));
    }

    private static DescribeLockResponse ToProto(LockDescription description)
    {
        var response = new DescribeLockResponse
        {
            Group = description.Home.Value, Token = description.Token, WaitingCount = (ulong)description.WaitingCount,
            Holder = description.Holder is { } holder ? ToProto(holder) : null,
        };
        response.Waiting.AddRange(description.Waiting.Select(ToProto));
        response.RegisteredGroups.AddRange(description.Registered.Select(group => group.Value));
        response.PendingGroups.AddRange(description.Pending.Select(group => group.Value));
        return response;
    }

    private static Claimant ToProto(LockContender party) =>
        new() { Lease = party.Lease.Value, Value = ByteString.CopyFrom(party.Value.Span) };
}
