namespace KvStore.Client.Users;

/// <summary>A user, who has the combined permissions of all of its roles.</summary>
/// <param name="Name">The name in the user's certificate, or the name that is used with the password.</param>
/// <param name="Roles">The names of the user's roles, sorted.</param>
/// <param name="HasPassword">Whether the user has a password. Without one, it authenticates only by
/// certificate.</param>
public sealed record KvUser(string Name, IReadOnlyList<string> Roles, bool HasPassword);
