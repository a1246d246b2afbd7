namespace KvStore.Jepsen.Requests;

/// <summary>What a response says about its call.</summary>
/// <param name="Detail">The status and the error message.</param>
internal sealed record Result(Outcome Outcome, string Detail);

internal enum Outcome
{
    Succeeded,
    /// <summary>The node has declared that the call had no effect.</summary>
    Refused,
    Unknown,
    /// <summary>The call ended in an internal error or a broken stream, or outlived its deadline.</summary>
    Faulty,
}
