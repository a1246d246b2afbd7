using System.Collections.Concurrent;
using KvStore.Node;
using KvStore.Server.Access;
using KvStore.Server.Accounts;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Users;

namespace KvStore.Server.Issuers;

/// <summary>
/// Obtains a user id for the holder of a token, and records once per day that the id is still in use. Thread-safe.
/// </summary>
internal sealed class IdentityRecorder(AccessGate gate, UserChanges changes, TimeProvider clock)
{
    private static readonly NodeError IssuerFull = new(NodeErrorCode.ResourceExhausted,
        $"the token's issuer has reached its limit of {ExternalIdentities.PerIssuerMax} identities that were seen "
        + $"within {ExternalIdentities.IdleDaysMin} days; narrow its rules, or choose a name claim with fewer values")
    {
        RetryAfter = TimeSpan.FromSeconds(1),
    };

    /// <summary>The proposals in flight by name, which concurrent calls of one identity share.</summary>
    private readonly ConcurrentDictionary<string, Lazy<Task<NodeError?>>> _running = [];

    /// <summary>Returns why the identity has no id, or null. It waits only for an identity's first record.</summary>
    public async ValueTask<NodeError?> RecordAsync(string name)
    {
        var today = (uint)(clock.GetUtcNow() - DateTimeOffset.UnixEpoch).Days;
        var known = gate.LastUsers.FindIdentity(name);
        if (known?.SeenDay >= today) return null;
        var seen = new IdentityRecord { Name = name, SeenDay = today };
        var proposal = _running.GetOrAdd(name, _ => new(() => ProposeAsync(seen))).Value;
        return known is null ? await proposal.ConfigureAwait(false) : null;
    }

    private async Task<NodeError?> ProposeAsync(IdentityRecord seen)
    {
        try
        {
            // Try the change locally, so that the calls of refused identities do not fill the log.
            if (gate.LastUsers.WithIdentity(seen) is null) return IssuerFull;
            // A refused proposal is not an error here, because the authorizer refuses an identity without an id.
            await changes.TryProposeAsync(new ChangeUsers { Identity = seen }, context: null).ConfigureAwait(false);
            await gate.RefreshAsync(CancellationToken.None).ConfigureAwait(false);
            return null;
        }
        catch (NodeException e)
        {
            return new NodeError(NodeErrorCode.Unavailable, $"the user {seen.Name} could not be recorded: {e.Message}");
        }
        finally
        {
            _running.TryRemove(seen.Name, out _);
        }
    }
}
