using System.Globalization;
using System.Security.Cryptography;
using Google.Protobuf;
using KvStore.Node;
using KvStore.Node.Calls;
using KvStore.Node.Time;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Access;
using KvStore.Server.Configuration;
using KvStore.Server.Forwarding;
using KvStore.Server.Requests;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Standby;
using KvStore.StateMachine.Users;

namespace KvStore.Server.Accounts;

/// <summary>
/// Applies a change of users or roles exactly once. It reads the user table, computes and validates the change, and
/// proposes it for that revision of the table. It retries if another change came first.
/// </summary>
internal sealed class UserChanges(KvNode node, RangeResolver ranges, Router router, TlsMode tls, ITimeSource time)
{
    private const string IdHeader = "kvstore-change-id";
    private static readonly TimeSpan NodeTimeout = TimeSpan.FromSeconds(2);

    /// <param name="scope">The permission that the caller needs at the revision that is being changed.</param>
    /// <exception cref="NodeException">Nothing has changed, unless the outcome is reported as unknown.</exception>
    public async Task MakeAsync(RequestContext context, Scope scope, Func<UserEdits, ChangeUsers> edit)
    {
        var id = IdOf(context);
        while (true)
        {
            var users = await node.Users.ReadAsync(context.CancellationToken).ConfigureAwait(false);
            if (id != 0 && users.State.ChangeIds.Contains(id)) return;
            RequirePermission(users, context, scope);
            var change = edit(new UserEdits(users));
            (change.Revision, change.ChangeId) = (users.State.Revision, id);
            UserRules.Check(users, change);
            if (users.IsEmpty)
            {
                await RequireTlsOnAllNodesAsync(context).ConfigureAwait(false);
                change.TokenKey = ByteString.CopyFrom(RandomNumberGenerator.GetBytes(Tokens.KeyBytes));
            }
            if (await TryProposeAsync(change, context).ConfigureAwait(false)) return;
        }
    }

    /// <summary>Adds or changes an issuer of this site.</summary>
    /// <exception cref="NodeException">Nothing has changed, unless the outcome is reported as unknown.</exception>
    public Task TrustAsync(IssuerRecord issuer, RequestContext context) => MakeAsync(context, Scope.Users, edits =>
    {
        issuer.IsLocal = true;
        return ForThisSite(edits.TrustIssuer(issuer, ranges.Map.Role?.Kind ?? default));
    });

    /// <summary>
    /// Permits a change even on a standby that copies its users. A site needs its own issuers, and a first user before
    /// them, because the primary's users arrive only after the full backup.
    /// </summary>
    public ChangeUsers ForThisSite(ChangeUsers change)
    {
        var map = ranges.Map;
        if (GroupRole.IsStandby(map.Role)) change.FollowerFence = map.Role!.Fence;
        return change;
    }

    /// <summary>
    /// Checks the caller's permission at the revision that is being changed. An administrator whose permission was just
    /// revoked could otherwise grant it back.
    /// </summary>
    public static void RequirePermission(UserTable users, RequestContext context, Scope scope)
    {
        var access = new AccessRequest(context.MethodName, scope);
        if (!users.IsEmpty && Authorizer.PermissionRefusal(users, context.Caller, access) is { } refusal)
            throw new NodeException(refusal);
    }

    private static ulong IdOf(RequestContext context) =>
        ulong.TryParse(context.Request.CallHeader(IdHeader) ?? "0", CultureInfo.InvariantCulture, out var id)
            ? id : throw UserRules.Invalid($"{IdHeader}: expected a decimal number below 2^64");

    /// <summary>Returns false if another change came first.</summary>
    /// <param name="context">The call whose deadline applies, or null for a change that the node makes itself.</param>
    public Task<bool> TryProposeAsync(ChangeUsers change, RequestContext? context)
    {
        // The node's own changes, such as the new keys of an issuer, are also needed while the cluster is closed.
        if (change.FollowerFence == 0)
            change.FollowerFence = context is null ? node.Map?.Role?.Fence ?? 0 : FollowerFence.Of(context);
        var done = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        node.Writes.Propose(GroupId.Meta, new GroupCommand { ChangeUsers = change },
            context is null ? time.Now + CallTimeLimit.Default : CallTimeLimit.Deadline(context, time),
            CallRetry.WhenRefused, (_, result, error) =>
            {
                if ((error ?? CommandResponses.ErrorOf(result)) is { } refusal)
                    done.SetException(new NodeException(refusal));
                else done.SetResult(result.Status == CommandStatus.Ok);
            });
        return done.Task;
    }

    /// <summary>
    /// Requires TLS on all nodes. If a node accepts plain text, anybody can impersonate a node and bypass
    /// authorization.
    /// </summary>
    private async Task RequireTlsOnAllNodesAsync(RequestContext context)
    {
        const string Rule = "users can be created only when all nodes have Tls = required";
        if (tls != TlsMode.Required) throw TakesPlainText(Rule, node.Id);
        await RequireOfOthersAsync(static status => status.RequiresTls, Rule, context).ConfigureAwait(false);
    }

    /// <summary>Checks that every other node's reported handling of plain text satisfies a rule.</summary>
    /// <exception cref="NodeException">A node does not satisfy the rule, or does not respond.</exception>
    public Task RequireOfOthersAsync(Func<StatusResponse, bool> satisfies, string rule, RequestContext context)
    {
        return Task.WhenAll(ranges.Map.Nodes.Where(other => other.Id != node.Id).Select(other => AskAsync(other.Id)));

        async Task AskAsync(NodeId other)
        {
            var status = await router.TryAskAsync(other, channel => new Cluster.ClusterClient(channel).StatusAsync(
                new(), deadline: Ambient.UtcNow + NodeTimeout, cancellationToken: context.CancellationToken))
                .ConfigureAwait(false) ?? throw NoResponse(rule, other);
            if (!satisfies(status)) throw TakesPlainText(rule, other);
        }
    }

    public static NodeException TakesPlainText(string rule, NodeId id) =>
        UserRules.Impossible($"{rule}, but node {id} accepts plain text");

    private static NodeException NoResponse(string rule, NodeId id) =>
        new(new NodeError(NodeErrorCode.Unavailable, $"{rule}, but node {id} did not respond to the check"));
}
