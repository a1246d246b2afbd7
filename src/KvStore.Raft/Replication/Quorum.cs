namespace KvStore.Raft.Replication;

/// <summary>
/// Majority calculations. In a joint configuration, the result is the lower of the results for the old and the new
/// voters. An empty set of voters does not constrain the result.
/// </summary>
internal static class Quorum
{
    /// <summary>
    /// Returns the highest value that a majority of the voters has reached, or <see cref="long.MaxValue"/> if there are
    /// no voters. Sorts <paramref name="values"/> in place.
    /// </summary>
    public static long MajorityReaches(Span<long> values)
    {
        if (values.Length == 0) return long.MaxValue;
        for (var i = 1; i < values.Length; i++)
            for (var j = i; j > 0 && values[j - 1] < values[j]; j--)
                (values[j - 1], values[j]) = (values[j], values[j - 1]);
        return values[values.Length / 2];
    }

    /// <summary>
    /// Returns the outcome of an election in which, out of <paramref name="voters"/> voters, <paramref name="granted"/>
    /// granted their vote and <paramref name="refused"/> refused it.
    /// </summary>
    public static VoteOutcome Votes(int voters, int granted, int refused)
    {
        if (voters == 0) return VoteOutcome.Won;
        var majority = voters / 2 + 1;
        if (granted >= majority) return VoteOutcome.Won;
        return voters - refused < majority ? VoteOutcome.Lost : VoteOutcome.Pending;
    }

    public static VoteOutcome Joint(VoteOutcome a, VoteOutcome b)
    {
        if (a == b) return a;
        return a == VoteOutcome.Lost || b == VoteOutcome.Lost ? VoteOutcome.Lost : VoteOutcome.Pending;
    }
}

internal enum VoteOutcome { Pending, Won, Lost }
