namespace KvStore.Cli.Exchange;

/// <summary>What an import does with a key that only its lease would have deleted.</summary>
internal enum LeasedKeyPolicy
{
    Skip,
    Permanent,
}

/// <summary>Where the TTL of an imported key starts.</summary>
internal enum TtlStart
{
    Export,
    Import,
}

/// <summary>Leaves out the entries of an import that would otherwise outlive their deadline or their lease.</summary>
internal sealed class LifetimeCheck(LeasedKeyPolicy leasedKeys, TtlStart start, TimeProvider time)
{
    private long _leased;
    private long _expired;

    /// <summary>Returns the entry with the TTL that it has now, or null if it must not be written.</summary>
    public EntryLine? Admit(EntryLine entry)
    {
        var hasOwnTtl = entry.TimeToLive is not null;
        if (entry.Expires is { } deadline && (start == TtlStart.Export || !hasOwnTtl))
        {
            var remaining = deadline - time.GetUtcNow();
            if (remaining >= TimeSpan.FromMilliseconds(1)) return entry with { TimeToLive = remaining };

            _expired++;
            return null;
        }

        if (entry.Lease is null || hasOwnTtl || leasedKeys == LeasedKeyPolicy.Permanent) return entry;
        _leased++;
        return null;
    }

    /// <summary>Reports the numbers of the entries that were left out.</summary>
    public void Report(Action<string> inform)
    {
        if (_expired > 0)
            inform($"{_expired} of the keys had expired, and were left out. --revive-expired imports them");
        if (_leased > 0)
            inform($"{_leased} of the keys had a lease, and were left out. --leased-keys permanent imports them as "
                + "keys that never expire; see the upgrade steps of 0.10.0");
    }
}
