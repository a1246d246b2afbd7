using KvStore.Etcd.V3;
using KvStore.Node.Watches;
using KvStore.Server.Access;
using KvStore.Storage.Engine;
using Watch = KvStore.Node.Watches.Watch;

namespace KvStore.Server.Etcd.Watches;

/// <summary>One watch of an etcd stream, which reads from a watch of the node.</summary>
/// <param name="hasNews">Called on the node's watch worker when the watch has something to deliver.</param>
internal sealed class EtcdWatch(WatchCreateRequest request, Action<EtcdWatch> hasNews) : IWatchSink
{
    private Watch? _source;

    public WatchCreateRequest Request => request;

    /// <summary>Assigned when the stream confirms the watch.</summary>
    public long Id { get; set; }

    /// <summary>The access request that was approved for this watch, or null if authorization is off.</summary>
    public AccessRequest? Admission { get; set; }

    /// <summary>Null until the node has opened the watch.</summary>
    public SequencedWatch? Sequenced { get; private set; }

    /// <summary>The newest revision when the watch was opened, or null if it has not been opened.</summary>
    public long? OpenedAt => (long?)_source?.NewestAtStart.Value;

    public void Attach(Watch source)
    {
        _source = source;
        Sequenced = new SequencedWatch(source.First, () => source.TryTake(out var batch) ? batch : null,
            source.RequestBookmark)
        {
            ChosenStart = new Revision((ulong)request.StartRevision), WantsBookmarks = request.ProgressNotify,
        };
    }

    public void Cancel() => _source?.Cancel();

    void IWatchSink.OnBatchAvailable(Watch watch) => hasNews(this);
}
