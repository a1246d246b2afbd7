namespace KvStore.Protocol.Surveys;

/// <summary>
/// The reason why a node gave no answer. The SDK's <c>KvMissingCause</c> has the same numeric values.
/// </summary>
internal enum NoAnswerCause
{
    Failed = 0,
    Unreachable = 1,
    TimedOut = 2,
    OlderRelease = 3,
    Denied = 4,
}
