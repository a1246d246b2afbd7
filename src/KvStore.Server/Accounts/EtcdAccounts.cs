using System.Security.Cryptography;
using Google.Protobuf;
using KvStore.Node;
using KvStore.Server.Access;
using KvStore.Server.Configuration;
using KvStore.Server.Forwarding;
using KvStore.Server.Requests;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Users;

namespace KvStore.Server.Accounts;

/// <summary>Reads and changes the users and roles of etcd keyspaces, which the meta group stores.</summary>
internal sealed class EtcdAccounts(KvNode node, RangeResolver ranges, AccessGate gate, UserChanges changes,
    KvStoreServerOptions options)
{
    /// <summary>Returns the current record, which must not be modified. It checks no permissions.</summary>
    /// <exception cref="NodeException">The meta group does not answer.</exception>
    public async Task<EtcdAuthRecord> ReadAsync(string keyspace, CancellationToken cancellationToken) =>
        RecordOf(await node.Users.ReadAsync(cancellationToken).ConfigureAwait(false), keyspace);

    /// <summary>Imports a keyspace's users and roles, unless this cluster has no such keyspace.</summary>
    public async Task<bool> ImportIfExistsAsync(EtcdAuthRecord saved, RequestContext context)
    {
        var confirmed = await node.Maps.ReadBrieflyAsync().ConfigureAwait(false);
        return confirmed.FindKeyspace(saved.Keyspace) is not null
            && await ImportAsync(saved, context).ConfigureAwait(false);
    }

    /// <summary>Refuses an import after which its caller could not finish loading the keyspace.</summary>
    /// <exception cref="NodeException">The caller would no longer administer the cluster.</exception>
    public async Task RequireAccessAfterAsync(EtcdAuthRecord imported, RequestContext context)
    {
        var caller = context.Caller;
        var mode = await gate.ConfirmModeAsync(context.CancellationToken).ConfigureAwait(false);
        var closesCluster = imported.Enabled && mode is SecurityMode.Certificates or SecurityMode.EtcdRoot;
        var becomesRoot = caller.Kind == CallerKind.Certificate
            && imported.Users.Any(user => user.Name == caller.Name && user.Roles.Contains(EtcdAuthTable.Root));
        if (closesCluster && !becomesRoot && caller.Kind != CallerKind.Node)
            throw UserRules.Impossible($"the etcd users would lock out the caller {caller.Name}; run kvctl user init "
                + "first, or use the certificate of their root; see the upgrade steps of 0.10.0");
    }

    public Task<bool> ImportAsync(EtcdAuthRecord saved, RequestContext context) =>
        ChangeAsync(saved.Keyspace, context, auth =>
        {
            auth.Users.Clear();
            auth.Roles.Clear();
            auth.MergeFrom(EtcdAuthConverter.Exported(saved));
            auth.Enabled = saved.Enabled;
        });

    /// <summary>Edits a copy of the keyspace's record and proposes it. Retries if another change came first.</summary>
    /// <exception cref="NodeException">Nothing has changed, unless the outcome is reported as unknown.</exception>
    /// <returns>Whether the accounts have changed.</returns>
    public async Task<bool> ChangeAsync(string keyspace, RequestContext context, Action<EtcdAuthRecord> edit)
    {
        var caller = context.Caller;
        var access = new AccessRequest(context.MethodName, Scope.Users)
        {
            AllowsEtcdRoot = caller.Keyspace == keyspace,
        };
        var hasChanged = false;
        while (!hasChanged)
        {
            var users = await node.Users.ReadAsync(context.CancellationToken).ConfigureAwait(false);
            // The permission is checked against the same user table that the change is based on.
            if (Authorizer.PermissionRefusal(users, caller, access) is { } refusal) throw new NodeException(refusal);
            var before = RecordOf(users, keyspace);
            var after = new EtcdAuthRecord(before) { KeyspaceId = IdOf(keyspace) };
            edit(after);
            if (after.Equals(before)) break;
            if (after.Enabled && !before.Enabled)
                after.TokenKey = ByteString.CopyFrom(RandomNumberGenerator.GetBytes(Tokens.KeyBytes));
            EtcdAuthConverter.Complete(after, before);
            EtcdAuthRules.Check(after, users);
            if (after.Enabled && !before.Enabled) await RequireGuardingNodesAsync(context).ConfigureAwait(false);
            var change = new ChangeUsers
            {
                Revision = users.State.Revision, EtcdRevision = users.State.EtcdRevision, EtcdAuth = after,
            };
            hasChanged = await changes.TryProposeAsync(change, context).ConfigureAwait(false);
        }
        // Refresh the cached user table, so that this node enforces the change by the time it responds.
        await gate.RefreshAsync(context.CancellationToken).ConfigureAwait(false);
        return hasChanged;
    }

    private static EtcdAuthRecord RecordOf(UserTable users, string keyspace) =>
        users.EtcdAuthOf(keyspace)?.Record ?? new EtcdAuthRecord { Keyspace = keyspace, Revision = 1 };

    private ulong IdOf(string keyspace)
    {
        var found = ranges.Map.FindKeyspace(keyspace) ?? throw UserRules.UnknownKeyspace(keyspace);
        return found.IsEtcd ? found.Id.Value
            : throw UserRules.Impossible($"the keyspace '{keyspace}' was not created with --etcd");
    }

    /// <summary>
    /// Requires that every node checks permissions. A node that does not would keep serving the keyspace unprotected
    /// for as long as it has not received this change.
    /// </summary>
    private Task RequireGuardingNodesAsync(RequestContext context)
    {
        const string Rule = "etcd authentication can be enabled only when every node has Tls = required or "
            + "EtcdPasswordsWithoutTls = true";
        if (!SecurityState.IsNeverOpen(options)) throw UserChanges.TakesPlainText(Rule, node.Id);
        return changes.RequireOfOthersAsync(static status => status.RequiresTls || status.EtcdPasswordsWithoutTls, Rule,
            context);
    }
}
