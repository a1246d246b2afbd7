using KvStore.Node.Disk;
using KvStore.Node.Memory;
using KvStore.Node.Peer;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;
using Case = KvStore.StateMachine.Protos.Commands.GroupCommand.CommandOneofCase;

namespace KvStore.Node.Consensus;

/// <summary>
/// Keeps a group from exhausting the memory of any of its replicas. Every replica applies what the leader admits, so
/// each message carries its sender's memory level, and the leader admits writes according to the worst level among the
/// voters. The meta group is exempt, because it is small and administration needs it. Owned by the group's loop.
/// </summary>
internal sealed class GroupMemoryGuard(GroupReplica replica, RaftNode raft, FollowerProgress followers,
    DriverServices services)
{
    /// <summary>A follower that lacks more committed entries than this is catching up.</summary>
    private const ulong LagEntriesMax = 64;
    /// <summary>
    /// The memory that applying an entry can take, as a multiple of its size. Small keys are the worst case.
    /// </summary>
    private const int MemoryPerEntryByte = 8;

    /// <summary>
    /// The members that report a memory shortage or a deletion limit, with the time of their last report.
    /// </summary>
    private readonly Dictionary<ReplicaId, (MemoryLevel Level, int DeletableKeys, MonotonicTime At)> _short = [];
    /// <summary>
    /// The followers that are behind, each with its log position and the time since which it has been stuck there.
    /// </summary>
    private readonly Dictionary<ReplicaId, (Term Term, LogIndex Match, MonotonicTime Since)> _behind = [];
    /// <summary>On a follower, the messages with committed entries that it has accepted but not applied yet.</summary>
    private readonly Queue<(LogIndex Last, long Bytes)> _backlog = new();
    private long _backlogBytes;

    public void Observe(RaftMessage decoded, GroupMessage message, MonotonicTime now)
    {
        if (message.MemoryLevel != 0 || message.DeletableKeys > 0)
            _short[decoded.From] = (LevelOf(message.MemoryLevel), Math.Max(0, message.DeletableKeys), now);
        else if (_short.Count > 0) _short.Remove(decoded.From);
        if (decoded.Kind is MessageKind.HeartbeatResponse or MessageKind.AppendEntriesResponse)
            raft.LimitInFlight(decoded.From, message.InFlightBytesMax > 0 ? message.InFlightBytesMax : long.MaxValue);
        if (decoded.Kind == MessageKind.Heartbeat && decoded.Term >= raft.Term)
            replica.GroupMemoryLevel = LevelOf(message.GroupMemoryLevel);
    }

    /// <summary>
    /// Whether this replica must refuse the message's entries for lack of memory. Accepted entries are added to the
    /// replica's backlog of unapplied entries.
    /// </summary>
    /// <remarks>
    /// A replica whose memory is full refuses entries that the leader did not check against its current memory level.
    /// That applies to entries that the leader proposed long ago, and to all entries if the leader ignores this
    /// replica's level (because the replica is a learner, or its report has not arrived yet). Entries that the
    /// leader did check must be accepted even when memory is full, because they delete keys, compact history and renew
    /// leases.
    /// </remarks>
    public bool HasNoRoomFor(RaftMessage message)
    {
        if (message.Entries.Count == 0 || replica.Group == GroupId.Meta) return false;
        var isFull = services.Memory.Level == MemoryLevel.Full;
        var isLevelIgnored = isFull && replica.GroupMemoryLevel < MemoryLevel.NearlyFull;
        if (message.Commit <= raft.LastIndex) return isLevelIgnored;
        var (missing, bytes) = (message.Commit.Value - raft.LastIndex.Value, 0L);
        for (var i = 0; i < message.Entries.Count; i++) bytes += message.Entries[i].Size;
        var missingBytes = (double)missing * bytes / message.Entries.Count;
        if (!isLevelIgnored
            && (!isFull || (missing <= LagEntriesMax && missingBytes <= services.Options.InFlightBytesMax)))
            return !TryAddToBacklog(message, bytes);
        replica.ReportLackOfMemory();
        return true;
    }

    /// <summary>
    /// Counts the message's entries as unapplied backlog, or returns false if the backlog would exceed this replica's
    /// share of the free memory. The leader then sends the entries again. The limit is needed because a replica applies
    /// every committed entry in its log, and stores entries much faster than it applies them.
    /// </summary>
    private bool TryAddToBacklog(RaftMessage message, long bytes)
    {
        while (_backlog.TryPeek(out var oldest) && oldest.Last <= replica.Applied)
            _backlogBytes -= _backlog.Dequeue().Bytes;
        var bytesMax = services.Memory.FreeBytes / MemoryPerEntryByte / services.Budgets.Shares;
        if (_backlog.Count > 0 && _backlogBytes + bytes > bytesMax) return false;
        // Do not add entries that the Raft core will reject to the backlog, because they are never applied.
        if (raft.TermAt(message.Index) != message.LogTerm || message.Term < raft.Term || message.Index > raft.LastIndex)
            return true;
        _backlog.Enqueue((LogIndex.Min(message.Commit, message.Entries[^1].Index), bytes));
        _backlogBytes += bytes;
        return true;
    }

    /// <summary>
    /// On a leader, sets the group's memory level to the worst level among the voters, and rejects the proposals that a
    /// voter has no memory for.
    /// </summary>
    public void RefuseGrowth(ProposalQueue proposals, MonotonicTime now)
    {
        if (raft.Role != RaftRole.Leader || replica.Group == GroupId.Meta) return;
        var (node, level, deletable) =
            (services.Options.Id, services.Memory.Level, DeletionAdmission.KeysFor(services.Memory.FreeBytes));
        foreach (var (member, report) in _short)
        {
            // Ignore the memory level of a learner or an unresponsive voter. New writes do not reach an unresponsive
            // voter.
            if (now - report.At >= services.Options.ElectionTimeoutMax || !raft.Configuration.IsVoter(member)) continue;
            if (ObserveLag(member, now) >= services.Options.ElectionTimeoutMax && HasUsableQuorum(now)) continue;
            deletable = DeletionAdmission.Lower(deletable, report.DeletableKeys);
            if (report.Level > level) (node, level) = (services.Addresses.NodeOf(replica.Group, member), report.Level);
        }
        if (replica.DeletableKeys != deletable) replica.DeletableKeys = deletable;
        if (replica.GroupMemoryLevel != level) replica.GroupMemoryLevel = level;
        if (level < MemoryLevel.NearlyFull || proposals.IsEmpty) return;
        proposals.Refuse(
            MemoryPressure.Error(node, "writes that store data are refused, but reads and deletions are still served; "
                + "try again later, delete data, or raise the node's memory limit"),
            static batch => !batch.Commands.StoresValues,
            level == MemoryLevel.Full ? NeedsNoMemory : StoresNoData);
    }

    /// <summary>
    /// Returns how long a follower has been behind without any progress. A slow sync or a new term makes a follower
    /// appear behind only briefly. The caller ignores the memory level of a follower that stays behind. Such a follower
    /// receives neither writes nor deletions, so refusing writes would not protect it, and its memory might never be
    /// freed.
    /// </summary>
    private TimeSpan ObserveLag(ReplicaId follower, MonotonicTime now)
    {
        var match = followers.Of(follower);
        if (!IsBehind(follower)) _behind.Remove(follower);
        else if (_behind.TryGetValue(follower, out var seen) && seen.Term == raft.Term && seen.Match == match)
            return now - seen.Since;
        else _behind[follower] = (raft.Term, match, now);
        return TimeSpan.Zero;
    }

    /// <summary>Whether a follower appears to need entries or a snapshot that it has no memory for.</summary>
    private bool IsBehind(ReplicaId follower) => _short.GetValueOrDefault(follower).Level is var level
        && ((level == MemoryLevel.Full && raft.Commit > followers.Of(follower))
            || (level >= MemoryLevel.NearlyFull && followers.Of(follower) < raft.FirstIndex.Previous));

    /// <summary>
    /// Whether the group can commit without the followers that are behind. If it cannot, the leader must keep limiting
    /// writes by their memory levels, because a follower whose memory is full accepts entries only from a leader that
    /// does so.
    /// </summary>
    private bool HasUsableQuorum(MonotonicTime now) => HasUsableMajority(raft.Configuration.Voters, now)
        && (!raft.Configuration.IsJoint || HasUsableMajority(raft.Configuration.Outgoing, now));

    private bool HasUsableMajority(IReadOnlyList<ReplicaId> voters, MonotonicTime now)
    {
        var usable = 0;
        for (var i = 0; i < voters.Count; i++)
            if (voters[i] == replica.Id
                || (followers.HasRespondedWithin(voters[i], now, services.Options.ElectionTimeoutMax)
                && !IsBehind(voters[i])))
                usable++;
        return usable > voters.Count / 2;
    }

    /// <summary>
    /// Whether the command is permitted even at the memory level Full. New leases and locks are still permitted at
    /// NearlyFull, but not at Full. A lease with the minimum TTL is the exception, because a backup grants such a lease
    /// to learn the group's newest lease id.
    /// </summary>
    private static bool NeedsNoMemory(GroupCommand command) => command.AcquireLock is null && StoresNoData(command)
        && !(command.GrantLease?.TimeToLiveUs > (ulong)LeaseLimits.TimeToLiveMin.TotalMicroseconds);

    /// <summary>
    /// Whether the command is one that a nearly full disk permits, or belongs to backups or administration.
    /// </summary>
    private static bool StoresNoData(GroupCommand command) => command.CommandCase switch
    {
        Case.CreateRange or Case.CompareHash or Case.SetKeyspaceQuota or Case.StartAbove => true,
        Case.HoldHistory or Case.HoldSnapshot => true,
        Case.HandOffStep => command.HandOffStep.Stage is null,
        _ => DiskReserveRules.Permits(DiskLevel.NearlyFull, command),
    };

    private static MemoryLevel LevelOf(uint number) => (MemoryLevel)Math.Min(number, (uint)MemoryLevel.Full);
}
