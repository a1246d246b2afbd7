namespace KvStore.Client.Users;

/// <summary>A named set of permissions. The built-in role <c>admin</c> has all permissions.</summary>
/// <param name="Name">The role's name.</param>
/// <param name="Permissions">The permissions on keys, as they were granted.</param>
/// <param name="Admin">The administrative permissions.</param>
public sealed record KvRole(string Name, IReadOnlyList<KvPermission> Permissions, KvAdmin Admin);
