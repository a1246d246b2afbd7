namespace KvStore.Storage.Engine;

/// <summary>The requested revision is newer than the range's newest published revision.</summary>
public sealed class FutureRevisionException(Revision asked, Revision newest)
    : Exception($"revision {asked} has not been reached; the newest is {newest}");
