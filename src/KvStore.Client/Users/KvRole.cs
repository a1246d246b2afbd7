namespace KvStore.Client.Users;

/// <summary>Rights under a name. The role <c>admin</c> is built in, and gives all.</summary>
/// <param name="Name">By which users get it.</param>
/// <param name="Permissions">On keys, as they were granted.</param>
/// <param name="Admin">What it lets administer.</param>
public sealed record KvRole(string Name, IReadOnlyList<KvPermission> Permissions, KvAdmin Admin);
