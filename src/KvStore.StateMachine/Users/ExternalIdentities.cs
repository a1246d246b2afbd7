using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Protos.State;

namespace KvStore.StateMachine.Users;

/// <summary>
/// The rules by which the holders of an issuer's tokens get and lose their user ids. The constants must never change,
/// because all replicas must agree.
/// </summary>
internal static class ExternalIdentities
{
    public const int PerIssuerMax = 10_000;
    /// <summary>An identity gives up its id only if it was last seen at least this many calendar days ago.</summary>
    public const uint IdleDaysMin = 2;
    /// <summary>No name of a user or an issuer can contain this character.</summary>
    private const char Separator = ':';

    public static string NameOf(string issuer, string subject) => $"{issuer}{Separator}{subject}";

    public static string IssuerOf(string name) => name.Split(Separator, 2)[0];

    /// <summary>
    /// Adds the identity to the state, or updates the day on which it was seen. If the issuer is full, the identity
    /// replaces the one that has been idle longest. Returns false if none has been idle long enough.
    /// </summary>
    public static bool TryRecord(UsersState state, IdentityRecord seen)
    {
        if (state.Identities.FirstOrDefault(each => each.Name == seen.Name) is { } known)
        {
            known.SeenDay = Math.Max(known.SeenDay, seen.SeenDay);
            return true;
        }
        var prefix = NameOf(IssuerOf(seen.Name), "");
        var others = state.Identities.Where(each => each.Name.StartsWith(prefix, StringComparison.Ordinal)).ToList();
        if (others.Count >= PerIssuerMax)
        {
            var idlest = others.MinBy(each => (each.SeenDay, each.Id))!;
            if (idlest.SeenDay + IdleDaysMin > seen.SeenDay) return false;
            state.Identities.Remove(idlest);
        }
        state.Identities.Add(new IdentityRecord(seen) { Id = ++state.LastUserId });
        return true;
    }

    /// <summary>
    /// Returns the identities that keep their ids under these issuers. If an issuer's URL or name claim has changed,
    /// the same name may denote another party, who must not inherit any leases.
    /// </summary>
    public static IEnumerable<IdentityRecord> Surviving(UsersState state, IEnumerable<IssuerRecord> issuers)
    {
        var unchanged = state.Issuers.Select(Naming).Intersect(issuers.Select(Naming)).Select(each => each.Name)
            .ToHashSet();
        return state.Identities.Where(identity => unchanged.Contains(IssuerOf(identity.Name)));

        static (string Name, string, string) Naming(IssuerRecord issuer) => (issuer.Name, issuer.Url, issuer.NameClaim);
    }
}
