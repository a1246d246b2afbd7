namespace KvStore.Client.Recipes;

/// <summary>
/// On which days a cron expression occurs if it restricts both the day of the month and the day of the week. A field is
/// unrestricted if it is <c>*</c> or <c>?</c>, without a step above 1.
/// </summary>
public enum KvDayMatch
{
    /// <summary>Both fields must match, so <c>0 0 13 * 5</c> occurs on each Friday the 13th.</summary>
    Both,

    /// <summary>
    /// One matching field is enough, as in crontab and Kubernetes, so <c>0 0 13 * 5</c> occurs on each 13th and on each
    /// Friday.
    /// </summary>
    Either,
}
