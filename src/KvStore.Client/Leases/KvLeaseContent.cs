namespace KvStore.Client.Leases;

/// <summary>The information to return about a lease.</summary>
public enum KvLeaseContent
{
    /// <summary>The granted and the remaining time to live.</summary>
    Times,
    /// <summary>The granted and the remaining time to live, and the attached keys.</summary>
    TimesAndKeys,
}
