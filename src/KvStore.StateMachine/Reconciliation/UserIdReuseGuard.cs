using KvStore.StateMachine.Protos.State;
using KvStore.StateMachine.Users;

namespace KvStore.StateMachine.Reconciliation;

/// <summary>
/// Makes the meta group, after a recovery from quorum loss, skip the user ids and revisions that lost entries may have
/// issued. Other groups record user ids in leases and client sessions, so a new user with a reused id would inherit the
/// leases of a lost user.
/// </summary>
internal static class UserIdReuseGuard
{
    /// <summary>
    /// The number of ids and revisions to skip. It must never change, because all replicas must agree.
    /// </summary>
    private const uint Size = 100_000;

    public static UserTable After(UserTable users) => users.Version == 0 ? users
        : new UserTable(new UsersState(users.State)
        {
            Revision = users.IsEmpty ? 0 : users.State.Revision + Size,
            LastUserId = users.IsEmpty ? 0 : users.State.LastUserId + Size,
            EtcdRevision = users.State.EtcdRevision == 0 ? 0 : users.State.EtcdRevision + Size,
            Revocations = users.State.Revocations is { } list ? new(list) { Revision = list.Revision + Size } : null,
        });
}
