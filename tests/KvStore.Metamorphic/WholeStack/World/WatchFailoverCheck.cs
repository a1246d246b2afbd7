using KvStore.Metamorphic.Stack;
using KvStore.Raft;
using Microsoft.Extensions.Logging;

namespace KvStore.Metamorphic.WholeStack.World;

/// <summary>
/// Follows a client's log, because a needless or futile failover only delays a watch, often by less than any bound
/// could show. A watch must not leave a node that sends its bookmarks, or return at once to a node that has failed it.
/// </summary>
internal sealed class WatchFailoverCheck(StackWorld world, string client) : ILoggerFactory, ILogger
{
    private const string Name = "watch failover";
    private const int MissedBookmarks = 3;

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception,
        Func<TState, Exception?, string> formatter)
    {
        world.Log(Describe);
        switch (eventId.Name)
        {
            case nameof(Client.Internal.Log.WatchFailsOver) when Field<ulong>("From") == Field<ulong>("To"):
            case nameof(Client.Internal.Log.WatchIsSilent)
                when Field<TimeSpan>("Silence").TotalMilliseconds < MissedBookmarks * Field<uint>("BookmarkMs"):
                world.Findings.Report(Name, Describe());
                break;
            case nameof(Client.Internal.Log.WatchFailsOver) when world.Primary.Cluster.LeaderOf(Group()) is null:
                SimulatedAmbient.Sometimes("a watch fails over during an election");
                break;
            // A replica without a leader attracts no watch, so most moves begin when the election ends.
            case nameof(Client.Internal.Log.WatchMoved) when world.Primary.Progress.WasJustLeaderless(Group()):
                SimulatedAmbient.Sometimes("a watch moves to the nearest replica within a second of an election");
                break;
        }

        string Describe() => $"{client}: {formatter(state, exception)}";

        GroupId Group() => new(Field<ulong>("Group"));

        T Field<T>(string name) =>
            (T)((IEnumerable<KeyValuePair<string, object?>>)state!).First(field => field.Key == name).Value!;
    }

    public bool IsEnabled(LogLevel logLevel) => true;

    public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

    public ILogger CreateLogger(string categoryName) => this;

    public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

    public void Dispose()
    {
    }
}
