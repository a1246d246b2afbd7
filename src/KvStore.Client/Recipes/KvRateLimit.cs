namespace KvStore.Client.Recipes;

/// <summary>The decision of a rate limiter.</summary>
/// <param name="Granted">Whether the permits were granted.</param>
/// <param name="Left">The number of permits that remain in the window after this decision.</param>
/// <param name="RetryAfter">The remaining time of the current window if the request was refused, and otherwise
/// zero.</param>
public readonly record struct KvRateLimit(bool Granted, int Left, TimeSpan RetryAfter);
