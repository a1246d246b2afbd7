using System.Globalization;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Access;
using KvStore.Server.Forwarding;
using KvStore.Server.Requests;
using KvStore.Server.Tls;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Users;
using ReplicaKind = KvStore.StateMachine.Placement.ReplicaKind;

namespace KvStore.Server.Accounts;

/// <summary>Changes the list that <see cref="RevokedKeys"/> enforces. All changes are idempotent.</summary>
/// <param name="tls">The node's TLS configuration, or null for plain text.</param>
internal sealed class CertificateRevocations(KvNode node, RangeResolver ranges, UserChanges changes, NodeTls? tls)
{
    /// <exception cref="NodeException">The request does not have the certificate of a client or a node.</exception>
    public static RevocationRecord RecordOf(RevocationRequest request)
    {
        try
        {
            using var certificate = X509CertificateLoader.LoadCertificate(request.Certificate.Span);
            if (certificate.Extensions.OfType<X509BasicConstraintsExtension>().Any(basic => basic.CertificateAuthority))
                throw UserRules.Invalid("certificate: a CA cannot be revoked; remove it from the CA files instead");
            var holder = CallerAuthenticator.HolderOf(certificate, address: "");
            return new RevocationRecord
            {
                KeyHash = RevokedKeys.HashOf(certificate), Name = holder.Name, IsNode = holder.Kind == CallerKind.Node,
            };
        }
        catch (Exception e) when (e is CryptographicException or System.Formats.Asn1.AsnContentException)
        {
            throw UserRules.Invalid("certificate: expected an X.509 certificate in DER format");
        }
    }

    /// <summary>Describes the request for the audit log.</summary>
    public static string Describe(RevocationRequest request)
    {
        try
        {
            var key = RecordOf(request);
            return $"{(key.IsNode ? "node" : "client")} {key.Name}, key {key.KeyHash}";
        }
        catch (NodeException e)
        {
            return e.Message;
        }
    }

    /// <summary>
    /// Whether revoking the key may cut off the node. A node that presented no key may only have been slow, so it is
    /// assumed to use any key that was issued to it.
    /// </summary>
    public static bool MayUse(NodeId id, string? presentedKey, RevocationRecord key) => presentedKey is null
        ? key.IsNode && key.Name == id.Value.ToString(CultureInfo.InvariantCulture) : key.KeyHash == presentedKey;

    /// <exception cref="NodeException">Nothing has changed, unless the outcome is reported as unknown.</exception>
    public Task<bool> AddAsync(IReadOnlyList<RevocationRecord> keys, RequestContext context) =>
        ChangeAsync(context, async users =>
        {
            var added = keys.Where(key => !users.IsRevoked(key.KeyHash)).DistinctBy(key => key.KeyHash).ToList();
            RequireAdministrator(users, added, context);
            if (added.Exists(key => key.IsNode)) await RequireQuorumsAsync(users, added, context).ConfigureAwait(false);
            return [.. users.Revocations.Keys, .. added];
        });

    /// <inheritdoc cref="AddAsync"/>
    public Task RemoveAsync(RevocationRecord key, RequestContext context) => ChangeAsync(context,
        users => Task.FromResult(users.Revocations.Keys.Where(other => other.KeyHash != key.KeyHash).ToList()));

    /// <summary>
    /// Marks the revocations that the primary has as copies, and removes the copies that it no longer has. Those that
    /// only this site has made remain.
    /// </summary>
    public async Task<bool> KeepCopiesAsync(IReadOnlyList<RevocationRecord> ofPrimary, RequestContext context)
    {
        var known = await node.Users.ReadAsync(context.CancellationToken).ConfigureAwait(false);
        if (known.Revocations.Keys.Count == 0) return false;
        var copied = ofPrimary.Select(key => key.KeyHash).ToHashSet();
        return await ChangeAsync(context, users => Task.FromResult(users.Revocations.Keys
                .Where(key => !key.IsCopy || copied.Contains(key.KeyHash))
                .Select(key => new RevocationRecord(key) { IsCopy = copied.Contains(key.KeyHash) }).ToList()))
            .ConfigureAwait(false);
    }

    /// <returns>Whether the list has changed.</returns>
    private async Task<bool> ChangeAsync(RequestContext context, Func<UserTable, Task<List<RevocationRecord>>> edit)
    {
        if (tls is not { Required: true })
            throw UserChanges.TakesPlainText("certificates can be revoked only with Tls = required", node.Id);
        while (true)
        {
            var users = await node.Users.ReadAsync(context.CancellationToken).ConfigureAwait(false);
            UserChanges.RequirePermission(users, context, Scope.Users);
            var (old, keys) = (users.Revocations, await edit(users).ConfigureAwait(false));
            if (keys.SequenceEqual(old.Keys)) return false;
            var list = new RevocationList { Revision = old.Revision + 1, Keys = { keys } };
            if (keys.Count > old.Keys.Count) UserRules.CheckSize(users.WithRevocations(list));
            var change = new ChangeUsers { Revision = users.State.Revision, Revocations = list };
            if (await changes.TryProposeAsync(change, context).ConfigureAwait(false)) return true;
        }
    }

    /// <summary>
    /// The cluster cannot know which other certificates exist, so it relies on the caller, who has just proved to be an
    /// administrator. A node or the holder of an issuer's token proves that for no user of the cluster.
    /// </summary>
    private static void RequireAdministrator(UserTable users, List<RevocationRecord> added, RequestContext context)
    {
        var own = context.Request.Certificate is { } certificate
            ? RevokedKeys.HashOf(certificate) : null;
        if (own is not null && (users.IsRevoked(own) || added.Exists(key => key.KeyHash == own)))
            throw UserRules.Impossible("this change would lock out the caller, whose connection uses a key to be "
                + "revoked; issue a new certificate, and repeat the command with it");
        if (users.IsEmpty || context.Caller.Kind is CallerKind.Certificate or CallerKind.Token) return;
        var named = added.Where(key => !key.IsNode).Select(key => key.Name).ToHashSet();
        var administrators = UserRules.AdministratorsOf(users).ToList();
        if (!administrators.Exists(user => named.Contains(user.Name))) return;
        named.UnionWith(users.Revocations.Keys.Where(key => !key.IsNode).Select(key => key.Name));
        if (administrators.TrueForAll(user => user.Password is null && named.Contains(user.Name)))
            throw UserRules.Impossible("this change could lock out the last administrator; issue a new certificate to "
                + "that user, and repeat the command with it");
    }

    /// <summary>Refuses to cut off a voter if its group would be left without a reachable majority.</summary>
    private async Task RequireQuorumsAsync(UserTable users, List<RevocationRecord> added, RequestContext context)
    {
        var (map, timeout) = (ranges.Map, CallTimeLimit.Left(context) / 2);
        var presented = await Task.WhenAll(map.Nodes.Select(async each => (each.Id, Key: each.Id == node.Id
            ? tls!.OwnKeyHash
            : await tls!.ProbeKeyHashAsync(each.Id, ClientAddresses.Find(node, each, authority: null), timeout)
                .ConfigureAwait(false)))).ConfigureAwait(false);
        var lost = presented.Where(each => added.Exists(key => MayUse(each.Id, each.Key, key))).Select(each => each.Id)
            .ToHashSet();
        var left = presented.Where(each => each.Key is not null && !users.IsRevoked(each.Key)).Select(each => each.Id)
            .Except(lost).ToHashSet();
        foreach (var group in map.Groups)
            foreach (var replicas in new[] { group.Replicas, group.Wanted })
            {
                List<NodeId> voters =
                    [.. replicas.Where(replica => replica.Kind == ReplicaKind.Voter).Select(replica => replica.Node)];
                if (voters.Exists(lost.Contains) && voters.Count(left.Contains) <= voters.Count / 2)
                    throw UserRules.Impossible($"node {voters.Find(lost.Contains)} still uses this key or did not "
                        + $"respond, and group {group.Id} would have no quorum without that node; first give the node "
                        + "a new certificate, or start the nodes that are down");
            }
    }
}
