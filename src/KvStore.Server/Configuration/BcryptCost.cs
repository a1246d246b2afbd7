namespace KvStore.Server.Configuration;

/// <summary>The allowed range of the bcrypt cost. At the maximum, computing one hash takes about a second.</summary>
internal static class BcryptCost
{
    public const int Min = 4, Max = 14;
}
