namespace KvStore.Raft;

/// <summary>Collects messages, read results and snapshot events for the next <see cref="Ready"/>.</summary>
internal sealed class Outbox
{
    private List<RaftMessage> _messages = [];
    private List<RaftMessage> _messagesAfterSync = [];
    private List<ReadState> _readStates = [];
    private List<ReplicaId> _snapshotsToSend = [];
    private SnapshotMetadata? _installed;

    public bool IsEmpty =>
        _messages.Count == 0 && _messagesAfterSync.Count == 0 && _readStates.Count == 0 && _snapshotsToSend.Count == 0
            && _installed is null;

    /// <summary>Queues a message that remains correct even if a crash loses all unsynced state.</summary>
    public void Send(RaftMessage message) => _messages.Add(message);

    /// <summary>
    /// Queues a message that may be sent only after this replica's vote, term and entries are durable.
    /// </summary>
    public void SendAfterSync(RaftMessage message) => _messagesAfterSync.Add(message);

    /// <summary>
    /// Queues an acknowledgement like <see cref="SendAfterSync"/>. If the last queued message acknowledges the same or
    /// a lower index to the same leader in the same term, the new message replaces it.
    /// </summary>
    public void AcknowledgeAfterSync(RaftMessage message)
    {
        if (_messagesAfterSync.Count > 0
            && _messagesAfterSync[^1] is { Kind: MessageKind.AppendEntriesResponse, Reject: false } before
            && before.To == message.To && before.Term == message.Term && before.Index <= message.Index)
            _messagesAfterSync[^1] = message;
        else _messagesAfterSync.Add(message);
    }

    public void Answer(ReadState state) => _readStates.Add(state);

    public void SendSnapshot(ReplicaId replica) => _snapshotsToSend.Add(replica);

    public void Installed(SnapshotMetadata snapshot) => _installed = snapshot;

    public Ready Take(HardState? hardState, IReadOnlyList<Entry> entries, IReadOnlyList<Entry> committed)
    {
        var ready = new Ready
        {
            HardState = hardState,
            Entries = entries,
            Committed = committed,
            Messages = Take(ref _messages),
            MessagesAfterSync = Take(ref _messagesAfterSync),
            ReadStates = Take(ref _readStates),
            SnapshotsToSend = Take(ref _snapshotsToSend),
            InstalledSnapshot = _installed,
        };
        _installed = null;
        return ready;
    }

    private static IReadOnlyList<T> Take<T>(ref List<T> list)
    {
        if (list.Count == 0) return [];
        var taken = list;
        list = [];
        return taken;
    }
}
