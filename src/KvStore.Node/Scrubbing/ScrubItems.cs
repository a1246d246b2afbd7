using KvStore.Node.Apply;
using KvStore.Node.Calls;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Encryption;
using KvStore.Storage.Engine;
using KvStore.Storage.FileSystem;
using KvStore.Storage.Wal;

namespace KvStore.Node.Scrubbing;

/// <summary>Lists everything that a node stores, each part with its repair. Used by the scrubber's thread.</summary>
internal sealed class ScrubItems(IFileSystem fileSystem, string directory, WalIntegrity wal, IWakeup walWriter,
    Func<NodeView> view, GroupCalls calls, ITimeSource time)
{
    private static readonly TimeSpan RequestTime = TimeSpan.FromSeconds(10);

    private const string ReplaceNode =
        "The node will not start again. Wipe its data directory and run `kvctl node replace`.";

    private const string CorruptLog = "the scrubber has found corruption in the record log";

    private const string CorruptPage =
        "the scrubber has found a corrupt index page; no data is lost, and restarting the node rebuilds the index";

    private const string RebuildPages = "No data is lost. Restart the node, which rebuilds the index from the records.";

    /// <summary>The small files of the node, with the remedy for each. All but IDENTITY may be absent.</summary>
    private static readonly (string Name, string Remedy)[] NodeFiles =
    [
        ("IDENTITY", ReplaceNode), ("PEERS", ReplaceNode), ("REMOVED", ReplaceNode), ("OUTDATED", ReplaceNode),
        ("SEPARATED", ReplaceNode),
        ("TOKEN", "Delete the file. The next start records the configured Token again."),
        ("RUNS", "Restart the node while all other nodes are healthy. The cluster then rebuilds its replicas."),
        ("PEER-RUNS", "The node rewrites the file as soon as another node has written to its log."),
    ];

    private readonly Dictionary<string, TextFileScrub> _textFiles = [];

    /// <summary>
    /// Returns all items, ordered by name. An item keeps the same target for as long as its data exists.
    /// </summary>
    public List<ScrubItem> All()
    {
        List<ScrubItem> items =
        [
            .. NodeFiles.Select(file => TextFile(file.Name, () => file.Remedy)),
            new("votes", wal.Votes, () => RewriteFromMemory(wal.RewriteVotes)),
            new("wal", wal.Segments, RetireSegments),
        ];
        if (fileSystem is EncryptedFileSystem encrypted)
            items.Add(new("KEYRING", encrypted.KeyringScrub, () => RewriteFromMemory(encrypted.RewriteKeyring)));
        var known = view();
        foreach (var replica in known.Replicas.Where(replica => replica.StoppedReason is null))
        {
            if (known.FindApplier(replica.Group) is not { } applier) continue;
            var (name, store) = ($"groups/{replica.Group}", applier.Store);
            items.Add(TextFile($"{name}/REPLICA", () => Reseed(replica)));
            items.Add(TextFile($"REPLICA-{replica.Group}", () => Reseed(replica)));
            items.Add(new($"{name}/current", store.CurrentScrub, () => Reseed(replica)));
            if (store.CheckpointScrub is { } checkpoint)
                items.Add(new($"{name}/checkpoint", checkpoint, () => Checkpoint(applier)));
            if (store.RecordScrub is { } records)
                items.Add(new($"{name}/records", records, () => RepairRecords(replica)));
            if (store.PageScrub.End > 0) items.Add(new($"{name}/pages", store.PageScrub, () => RepairPages(replica)));
        }

        items.Sort((one, other) => string.CompareOrdinal(one.Name, other.Name));
        return items;
    }

    private ScrubItem TextFile(string name, Func<string> repair)
    {
        if (!_textFiles.TryGetValue(name, out var target))
            _textFiles[name] = target = new TextFileScrub(fileSystem, $"{directory}/{name}", () => name == "IDENTITY");
        return new ScrubItem(name, target, repair);
    }

    private static string RewriteFromMemory(Action rewrite)
    {
        try
        {
            rewrite();
            return "The node has rewritten the file from memory.";
        }
        catch (DiskFullException)
        {
            return "The node rewrites the file when its disk has free space.";
        }
    }

    private string RetireSegments()
    {
        wal.RetireSegments();
        walWriter.Wake();
        return "The node checkpoints its groups and discards the segment. Do not restart it before that.";
    }

    private static string Checkpoint(ReplicaApplier applier)
    {
        applier.Replica.ApplyWorker.Post(ApplyJob.Inspect(applier, static own => own.Checkpoint.Request(own)));
        return "The node replaces the file by writing a new checkpoint.";
    }

    /// <summary>Treats the page like one that a read has failed on, unless the replica has no peers.</summary>
    private static string RepairPages(GroupReplica replica)
    {
        var isAlone = replica.View.Configuration.Voters.All(voter => voter == replica.Id);
        if (isAlone) return RebuildPages;

        replica.ReportCorruption(
            new RecordCorruptException(CorruptPage) { IsConfined = true, IsRepairedByReopening = true });
        return "No data is lost. The cluster rebuilds the replica, unless the node is restarted first.";
    }

    /// <summary>Marks the replica as corrupt, which starts its repair, and returns the remedy.</summary>
    private static string RepairRecords(GroupReplica replica)
    {
        replica.ReportCorruption(new RecordCorruptException(CorruptLog) { IsConfined = true });

        var isAlone = replica.View.Configuration.Voters.All(voter => voter == replica.Id);
        return isAlone ? "The group has no other replica. `kvctl replica lost-keys` lists the keys that are lost."
            : "The node fetches the corrupt records from the other replicas of the group.";
    }

    /// <summary>
    /// Requests a rebuild of a corrupt replica, and returns the remedy for the operator. The replica keeps running,
    /// because stopping it could cost the group its quorum, and every read checks its record anyway. The group's leader
    /// removes it only while all other voters respond.
    /// </summary>
    private string Reseed(GroupReplica replica)
    {
        if (replica.View.Configuration.Voters.All(voter => voter == replica.Id))
            return "The group has no other replica. Do not restart the node. Take a backup, or restore an earlier one.";
        var reseed = new ReseedReplica { GroupId = replica.Group.Value, ReplicaId = replica.Id.Value };
        calls.Call(
            GroupId.Meta, new GroupCommand { ChangeClusterMap = new ChangeClusterMap { ReseedReplica = reseed } },
            time.Now + RequestTime, CallRetry.UntilAnswered, static (_, _, _) => { }, NodeId.None);
        return "The cluster rebuilds the replica as soon as all other replicas of the group respond.";
    }
}
