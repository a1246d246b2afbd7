namespace KvStore.Client.Users;

/// <summary>Gives a role to the tokens that have certain claims.</summary>
public sealed class KvIssuerRule
{
    /// <summary>The name of an existing role.</summary>
    public required string Role { get; init; }

    /// <summary>
    /// The required values by claim, of which there must be at least one. A name with <c>/</c> selects a nested claim.
    /// A value matches any element of an array, and a trailing <c>*</c> matches any rest.
    /// </summary>
    public required IReadOnlyDictionary<string, string> Claims { get; init; }
}
