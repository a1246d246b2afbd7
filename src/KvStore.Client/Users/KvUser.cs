namespace KvStore.Client.Users;

/// <summary>A user, who may what any of the roles gives.</summary>
/// <param name="Name">As in the user's certificate, or given with the password.</param>
/// <param name="Roles">Their names, in order.</param>
/// <param name="HasPassword">False: the user signs in by certificate alone.</param>
public sealed record KvUser(string Name, IReadOnlyList<string> Roles, bool HasPassword);
