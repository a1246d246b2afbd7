using KvStore.StateMachine.Protos.State;
using KvStore.StateMachine.Users;

namespace KvStore.StateMachine.Reconciliation;

/// <summary>
/// Other groups record user ids in leases and client sessions. A recovered meta group skips the ids and revisions that
/// lost entries may have issued, so that a new user does not inherit the leases of a lost one.
/// </summary>
internal static class UserIdGap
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
        });
}
