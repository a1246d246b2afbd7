using System.Globalization;
using System.Numerics;
using KvStore.Raft;
using KvStore.Storage.FileSystem;
using KvStore.Storage.Scrubbing;
using Microsoft.Extensions.Logging;

namespace KvStore.Storage.Wal;

/// <summary>
/// Stores the term and vote of every group in two copies. All A copies are written and synced before the B copies, so a
/// crash always leaves at least one copy intact. Two invalid copies therefore indicate corruption, after which the node
/// must not vote again under this replica id.
/// </summary>
internal sealed class VoteFile : IDisposable
{
    /// <summary>The term of a group whose votes were lost. Its replica must never run again.</summary>
    public static readonly Term LostTerm = new(long.MaxValue);

    private const int SlotsAtStart = 16;

    private readonly IFileSystem _fileSystem;
    private readonly string _directory;
    private readonly ulong _walId;
    private readonly Dictionary<GroupId, int> _slotOf = [];
    private readonly byte[] _block = new byte[VoteSlot.Bytes];
    private readonly List<int> _touched = [];
    /// <summary>
    /// Excludes the scrubber while slots are changed. Votes are rare, and no other kind of write takes this lock.
    /// </summary>
    private readonly Lock _changing = new();
    private VoteSlot[] _slots = [];
    /// <summary>Null from <see cref="ForLostVotes"/> until <see cref="Rewrite"/>.</summary>
    private IFile? _opened;

    private VoteFile(IFileSystem fileSystem, string directory, ulong walId, IFile? file)
    {
        _fileSystem = fileSystem;
        _directory = directory;
        _walId = walId;
        _opened = file;
    }

    private IFile File => _opened ?? throw new InvalidOperationException("the lost votes file was not replaced yet");

    /// <summary>
    /// A counter that is incremented for each vote slot written, and is stored in that slot. The WAL record that
    /// removes a group also stores the current value, so recovery can tell whether the group's slot was written before
    /// the removal and is therefore invalid.
    /// </summary>
    public ulong Generation { get; private set; }

    /// <summary>
    /// The sequence number of the newest WAL batch that was known to be synced when a slot was written.
    /// </summary>
    public ulong SequenceSeen { get; private set; }

    public IEnumerable<(GroupId Group, HardState State, ulong Generation)> States =>
        _slots.Where(slot => slot.Group is not null).OrderBy(slot => slot.Group!.Value).Select(
            slot => (slot.Group!.Value, slot.State, slot.Generation));

    /// <inheritdoc cref="IFile.IsReplaced"/>
    public bool IsReplaced
    {
        get { lock (_changing) return File.IsReplaced; }
    }

    public static string PathIn(string directory) => $"{directory}/{WalFormat.VotesName}";

    public static VoteFile Create(IFileSystem fileSystem, string directory, ulong walId)
    {
        VoteSlot[] empty = new VoteSlot[SlotsAtStart];
        return new VoteFile(fileSystem, directory, walId, Replace(fileSystem, directory, walId, empty))
        {
            _slots = empty,
        };
    }

    /// <summary>
    /// Returns a replacement for a lost file, which is in memory until <see cref="Rewrite"/> is called. Each of the
    /// node's groups gets the highest term, because any lower one might be a step back.
    /// </summary>
    public static VoteFile ForLostVotes(IFileSystem fileSystem, WalOptions options, ulong walId, ulong generation,
        ulong witness)
    {
        int count = (int)BitOperations.RoundUpToPowerOf2((uint)Math.Max(SlotsAtStart, options.Groups.Count));
        VoteFile votes = new(fileSystem, options.Directory, walId, null)
        {
            _slots = [.. Enumerable.Repeat(new VoteSlot(null, default, generation, witness), count)],
            Generation = generation,
            SequenceSeen = witness,
        };

        HardState unknown = new(LostTerm, ReplicaId.None);
        foreach (GroupId group in options.Groups)
            votes._slots[votes.SlotFor(group)] = new VoteSlot(group, unknown, generation, witness);
        return votes;
    }

    /// <exception cref="WalCorruptionException">Both copies of a slot are corrupt, or the file belongs to another
    /// WAL.</exception>
    public static VoteFile Open(IFileSystem fileSystem, string directory, ulong walId, ILogger logger)
    {
        VoteFile votes = new(fileSystem, directory, walId, fileSystem.Open(PathIn(directory), FileOpen.OpenExisting));
        try
        {
            votes.ReadAll(logger, heal: true);
            return votes;
        }
        catch
        {
            votes.Dispose();
            throw;
        }
    }

    /// <summary>Opens the file without repairing invalid copies.</summary>
    public static VoteFile OpenReadOnly(IFileSystem fileSystem, string directory, ulong walId, ILogger logger)
    {
        VoteFile votes = new(fileSystem, directory, walId, fileSystem.Open(PathIn(directory), FileOpen.ReadOnly));
        votes.ReadAll(logger, heal: false);
        return votes;
    }

    public HardState StateOf(GroupId group) => _slotOf.TryGetValue(group, out int slot) ? _slots[slot].State : default;

    /// <summary>
    /// Writes and syncs the given states. <paramref name="sequence"/> is the sequence number of the newest synced WAL
    /// batch.
    /// </summary>
    public void Write(IReadOnlyList<(GroupId Group, HardState State)> states, ulong sequence, WalBatchPlan plan)
    {
        if (states.Count == 0) return;
        using Lock.Scope scope = _changing.EnterScope();
        foreach ((GroupId group, HardState state) in states)
        {
            int slot = SlotFor(group);
            HardState old = _slots[slot].State;
            // A replica votes at most once per term (Raft dissertation §3.4). This is checked again here, where the
            // vote becomes durable.
            Invariant.That(
                plan.IsRemoved(group) || state.Term > old.Term
                    || (state.Term == old.Term && (old.Vote == ReplicaId.None || old.Vote == state.Vote)));
            _slots[slot] = new VoteSlot(group, state, ++Generation, sequence);
            _touched.Add(slot);
        }
        WriteTouched();
    }

    /// <summary>Clears the slots of removed groups, and syncs the file.</summary>
    public void Clear(IReadOnlyList<GroupId> groups, ulong sequence)
    {
        if (groups.Count == 0) return;
        using Lock.Scope scope = _changing.EnterScope();
        foreach (GroupId group in groups)
        {
            if (!_slotOf.Remove(group, out int slot)) continue;
            _slots[slot] = new VoteSlot(null, default, ++Generation, sequence);
            _touched.Add(slot);
        }
        WriteTouched();
    }

    /// <summary>
    /// Records that a batch was synced, without syncing this file. Only copy A of the last slot is written, so a crash
    /// leaves copy B intact. The slot keeps its generation, because a newer one would outlive a Removed record.
    /// </summary>
    public void WriteWitness(ulong sequence)
    {
        if (sequence <= SequenceSeen) return;
        using Lock.Scope scope = _changing.EnterScope();
        _slots[^1] = _slots[^1] with { Sequence = sequence };
        WriteCopy(_slots.Length - 1, VoteCopy.A);
        SequenceSeen = sequence;
    }

    /// <summary>Like <see cref="WriteWitness"/>, but writes and syncs both copies.</summary>
    public void WriteWitnessDurably(ulong sequence)
    {
        using Lock.Scope scope = _changing.EnterScope();
        SequenceSeen = Math.Max(SequenceSeen, sequence);
        _slots[^1] = _slots[^1] with { Sequence = SequenceSeen };
        _touched.Add(_slots.Length - 1);
        WriteTouched();
    }

    /// <summary>Compares both copies of every slot on disk with the state in memory. Thread-safe.</summary>
    /// <returns>The size of the file.</returns>
    /// <exception cref="CorruptFileException">A copy differs.</exception>
    public long Verify()
    {
        using Lock.Scope scope = _changing.EnterScope();
        string path = PathIn(_directory);
        byte[] content = UncachedReads.ReadAll(_fileSystem, path);
        if (content.Length != _slots.Length * 2 * VoteSlot.Bytes)
            throw new CorruptFileException(path, $"the file has {content.Length} bytes for {_slots.Length} slots");
        for (int slot = 0; slot < _slots.Length; slot++)
            for (VoteCopy copy = VoteCopy.A; copy <= VoteCopy.B; copy++)
            {
                int offset = (int)OffsetOf(slot, copy, _slots.Length);
                if (!_slots[slot].HasSameVote(VoteSlot.TryRead(content.AsSpan(offset), _walId, slot, copy)))
                    throw new CorruptFileException(path, $"at offset {offset}, copy {copy} of slot {slot} is invalid");
            }
        return content.Length;
    }

    /// <summary>Replaces the file with the state in memory. Thread-safe.</summary>
    public void Rewrite()
    {
        using Lock.Scope scope = _changing.EnterScope();
        WriteReplacement(_fileSystem, _directory, _walId, _slots);

        // Windows cannot replace an open file. It is closed only now, because it may have been deleted.
        _opened?.Dispose();
        try
        {
            _opened = InstallReplacement(_fileSystem, _directory);
        }
        catch (DiskFullException) when (_opened is not null)
        {
            // The old file is still in place, and the node continues with it.
            _opened = _fileSystem.Open(PathIn(_directory), FileOpen.OpenExisting);
            throw;
        }
    }

    public void Dispose() => _opened?.Dispose();

    private void WriteTouched()
    {
        if (_touched.Count == 0) return;
        WriteCopies(VoteCopy.A);
        WriteCopies(VoteCopy.B);
        _touched.Clear();
    }

    private void WriteCopies(VoteCopy copy)
    {
        foreach (int slot in _touched) WriteCopy(slot, copy);
        File.Sync();
    }

    private int SlotFor(GroupId group)
    {
        if (_slotOf.TryGetValue(group, out int known)) return known;
        int free = Array.FindIndex(_slots, slot => slot.Group is null);
        if (free < 0) free = Grow();
        _slotOf.Add(group, free);
        _slots[free] = _slots[free] with { Group = group };
        return free;
    }

    /// <summary>
    /// Doubles the number of slots. The new file is written completely before it is renamed into place, so an
    /// unreadable slot always indicates corruption.
    /// </summary>
    private int Grow()
    {
        WriteTouched();
        int free = _slots.Length;
        VoteSlot[] larger = new VoteSlot[free * 2];
        _slots.CopyTo(larger, 0);
        _opened?.Dispose();
        _opened = Replace(_fileSystem, _directory, _walId, larger);
        _slots = larger;
        return free;
    }

    private static IFile Replace(IFileSystem fileSystem, string directory, ulong walId, VoteSlot[] slots)
    {
        WriteReplacement(fileSystem, directory, walId, slots);
        return InstallReplacement(fileSystem, directory);
    }

    private static string ReplacementIn(string directory) => PathIn(directory) + ".new";

    private static void WriteReplacement(IFileSystem fileSystem, string directory, ulong walId, VoteSlot[] slots)
    {
        byte[] content = new byte[slots.Length * 2 * VoteSlot.Bytes];
        for (int slot = 0; slot < slots.Length; slot++)
        {
            slots[slot].Write(content.AsSpan((int)OffsetOf(slot, VoteCopy.A, slots.Length)), walId, slot, VoteCopy.A);
            slots[slot].Write(content.AsSpan((int)OffsetOf(slot, VoteCopy.B, slots.Length)), walId, slot, VoteCopy.B);
        }

        using IFile fresh = fileSystem.Open(ReplacementIn(directory), FileOpen.OpenOrCreate);
        fresh.Truncate(0);
        fresh.WriteAt(content, 0);
        fresh.Sync();
    }

    private static IFile InstallReplacement(IFileSystem fileSystem, string directory)
    {
        string path = PathIn(directory);
        fileSystem.Rename(ReplacementIn(directory), path);
        try
        {
            fileSystem.SyncDirectory(directory);
            return fileSystem.Open(path, FileOpen.OpenExisting);
        }
        catch (DiskFullException full)
        {
            // Callers may continue after a DiskFullException, but a crash could then undo the rename and later votes.
            // The failure must therefore be fatal.
            throw new IOException($"{path} was replaced, but cannot be made durable: {full.Message}", full);
        }
    }

    private static long OffsetOf(int slot, VoteCopy copy, int slots) =>
        ((copy == VoteCopy.A ? 0L : slots) + slot) * VoteSlot.Bytes;

    /// <summary>
    /// Returns the number of slots. The place of the first B copy reveals it even if the file has lost its end.
    /// </summary>
    private int CountSlots()
    {
        long length = File.Length;
        for (int slots = SlotsAtStart; (long)slots * VoteSlot.Bytes < length; slots *= 2)
            if (HasCopyAt(slots, 0, VoteCopy.B)) return slots;

        if (length == 0 || length % (2 * VoteSlot.Bytes) != 0)
            throw Corruption(
                string.Create(CultureInfo.InvariantCulture,
                    $"its length of {length} bytes is not a multiple of the size of two slots"), 0);
        // In a truncated file, the place of the first B copy holds the A copy of a slot that would be overlooked.
        int half = (int)(length / (2 * VoteSlot.Bytes));
        return HasCopyAt(half, half, VoteCopy.A) ? throw Corruption("it was truncated", length) : half;

        bool HasCopyAt(long block, int slot, VoteCopy copy) =>
            TryReadBlock(block * VoteSlot.Bytes) && VoteSlot.TryRead(_block, _walId, slot, copy) is not null;
    }

    private void ReadAll(ILogger logger, bool heal)
    {
        _slots = new VoteSlot[CountSlots()];
        for (int slot = 0; slot < _slots.Length; slot++)
        {
            VoteSlot? a = ReadCopy(slot, VoteCopy.A);
            VoteSlot? b = ReadCopy(slot, VoteCopy.B);
            if (a is null && b is null) throw CorruptionOrForeign(slot);
            VoteSlot newest = b is null || (a is not null && a.Value.Generation >= b.Value.Generation)
                ? a!.Value : b.Value;
            // An update of the witness keeps the generation, so either copy may have the higher witness.
            newest = newest with { Sequence = Math.Max(a?.Sequence ?? 0, b?.Sequence ?? 0) };

            _slots[slot] = newest;
            Generation = Math.Max(Generation, newest.Generation);
            SequenceSeen = Math.Max(SequenceSeen, newest.Sequence);
            if (newest.Group is { } group && !_slotOf.TryAdd(group, slot))
                throw Corruption($"group {group} has two slots", OffsetOf(slot, VoteCopy.A, _slots.Length));
            if (newest.HasSameVote(a) && newest.HasSameVote(b)) continue;
            if (a is null || b is null)
                WalLogMessages.VoteCopyDamaged(logger, File.Path, slot, a is null ? VoteCopy.A : VoteCopy.B);
            if (heal) Heal(slot, newest.HasSameVote(a) ? VoteCopy.B : VoteCopy.A);
        }
        if (heal) RewriteAll();
    }

    private void Heal(int slot, VoteCopy copy)
    {
        WriteCopy(slot, copy);
        File.Sync();
    }

    /// <summary>
    /// Rewrites and syncs all slots unchanged, one copy after the other. If a sync failed before the restart, the data
    /// that was just read may exist only in the page cache, marked as clean. A power failure would then lose it after
    /// this process has relied on it.
    /// </summary>
    private void RewriteAll()
    {
        byte[] copies = new byte[_slots.Length * VoteSlot.Bytes];
        for (VoteCopy copy = VoteCopy.A; copy <= VoteCopy.B; copy++)
        {
            for (int slot = 0; slot < _slots.Length; slot++)
                _slots[slot].Write(copies.AsSpan(slot * VoteSlot.Bytes), _walId, slot, copy);
            File.WriteAt(copies, OffsetOf(0, copy, _slots.Length));
            File.Sync();
        }
    }

    private void WriteCopy(int slot, VoteCopy copy)
    {
        _slots[slot].Write(_block, _walId, slot, copy);
        File.WriteAt(_block, OffsetOf(slot, copy, _slots.Length));
    }

    private VoteSlot? ReadCopy(int slot, VoteCopy copy) =>
        TryReadBlock(OffsetOf(slot, copy, _slots.Length)) ? VoteSlot.TryRead(_block, _walId, slot, copy) : null;

    /// <summary>An unreadable block counts as an invalid copy, which the caller reports.</summary>
    private bool TryReadBlock(long offset) => TolerantReads.TryRead(File, _block, offset);

    private WalCorruptionException CorruptionOrForeign(int slot)
    {
        long offset = OffsetOf(slot, VoteCopy.A, _slots.Length);
        return TryReadBlock(offset) && VoteSlot.TryReadOwner(_block) is { } owner && owner != _walId
            ? Corruption($"it belongs to the WAL {owner:x16}, not to {_walId:x16}", offset, isForeign: true)
            : Corruption(string.Create(CultureInfo.InvariantCulture, $"both copies of slot {slot} are invalid"),
            offset);
    }

    private WalCorruptionException Corruption(string what, long offset, bool isForeign = false) =>
        WalCorruptionException.Of(
            $"The votes file '{File.Path}' is corrupted at offset {offset}: {what}", File.Path, offset, isForeign);
}
