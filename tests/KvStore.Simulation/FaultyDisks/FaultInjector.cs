using KvStore.Storage.FileSystem;

namespace KvStore.Simulation.FaultyDisks;

/// <summary>Draws the parameters of a fault, and changes the stored files accordingly.</summary>
internal sealed class FaultInjector(IFileSystem disk, FaultTargets targets, Func<string, FileHistory> historyOf)
{
    private const int BlockBytes = 4096, BlocksMax = 8, LostWritesMax = 3, TransientFailuresMax = 5;

    /// <summary>Flipped bits are the most frequent kind, because their effect depends most on their position.</summary>
    private static readonly DiskFaultKind[] Kinds =
    [
        .. Enum.GetValues<DiskFaultKind>(), .. Enumerable.Repeat(DiskFaultKind.FlippedBit, 4), DiskFaultKind.LostWrite,
    ];

    /// <summary>Injects a fault anywhere. Returns null if there is no file for it.</summary>
    public DiskFault? Inject(Random random) => targets.ChooseFile(random) is { } path
        ? InjectAt(random, path, targets.ChooseOffset(random, path, Read(path))) : null;

    /// <summary>Injects a fault that affects the byte at this offset. Returns null if the file is spared.</summary>
    public DiskFault? InjectAt(Random random, string path, long offset)
    {
        var kinds = targets.FaultKinds ?? Kinds;
        var kind = kinds[random.Next(kinds.Count)];
        if (!targets.TryClaim(path, kind)) return null;

        var content = Read(path);
        var unit = random.Next(4) == 0 ? FileHistory.SectorBytes : BlockBytes;
        var units = random.Next(3) == 0 ? random.Next(1, BlocksMax + 1) : 1;
        var start = (int)(offset - offset % unit);
        var blocks = content[start..Math.Min(start + units * unit, content.Length)];
        var fault = new DiskFault(kind, path, start, blocks.Length);

        switch (kind)
        {
            case DiskFaultKind.FlippedBit: return FlipBitAt(random, path, offset);

            case DiskFaultKind.ZeroedBlocks:
                Write(path, start, new byte[blocks.Length]);
                return fault;

            case DiskFaultKind.LostWrite:
                var lost = random.Next(2) == 0 ? 1 : random.Next(1, LostWritesMax + 1);
                Write(path, start, historyOf(path).Before(lost, start, blocks));
                return fault with { Detail = $"({lost} writes)" };

            case DiskFaultKind.MisdirectedWrite:
                var victim = random.Next(3) == 0 ? targets.ChooseFile(random) ?? path : path;
                if (victim != path && !targets.TryClaim(victim, kind)) victim = path;
                var landing = random.Next(Read(victim).Length) / unit * unit;
                Write(path, start, historyOf(path).Before(lostWrites: 1, start, blocks));
                if (victim == path && landing == start) return fault with { Kind = DiskFaultKind.LostWrite };

                Write(victim, landing, blocks[..Math.Min(blocks.Length, Read(victim).Length - landing)]);
                return fault with { Detail = $"(to {Path.GetFileName(victim)} at offset {landing})" };

            case DiskFaultKind.ReadError:
                var failures = random.Next(3) == 0 ? random.Next(1, TransientFailuresMax + 1) : int.MaxValue;
                historyOf(path).FailReads(start, blocks.Length, failures);
                return failures == int.MaxValue ? fault
                    : fault with { Detail = $"({failures} times)", IsTransient = true };

            case DiskFaultKind.Truncation:
                var length = random.Next(2) == 0 ? start : offset;
                using (var file = disk.Open(path, FileOpen.OpenExisting)) file.Truncate(length);
                return fault with { Offset = length, Bytes = content.Length - length };

            default:
                disk.DeleteFile(path);
                return fault with { Offset = 0, Bytes = content.Length };
        }
    }

    /// <summary>Flips a bit anywhere. Returns null if there is no file for it.</summary>
    /// <param name="undo">Flips the bit back.</param>
    public DiskFault? FlipBit(Random random, out Action? undo)
    {
        undo = null;
        if (targets.ChooseFile(random) is not { } path) return null;

        var (offset, bit) = (targets.ChooseOffset(random, path, Read(path)), ChooseBit(random));
        undo = () => Flip(path, offset, bit);
        return Flip(path, offset, bit);
    }

    public DiskFault FlipBitAt(Random random, string path, long offset) => Flip(path, offset, ChooseBit(random));

    public byte[] Read(string path)
    {
        using var file = disk.Open(path, FileOpen.ReadOnly);
        var content = new byte[file.Length];
        file.ReadAt(content, 0);
        return content;
    }

    /// <summary>Numbers are mostly small, so a low bit most often turns one valid number into another.</summary>
    private static int ChooseBit(Random random) =>
        random.Next(3) == 0 ? 0 : random.Next(random.Next(2) == 0 ? 2 : 8);

    private DiskFault Flip(string path, long offset, int bit)
    {
        Write(path, offset, [(byte)(Read(path)[offset] ^ (1 << bit))]);
        return new DiskFault(DiskFaultKind.FlippedBit, path, offset, Bytes: 1, $"(bit {bit})");
    }

    private void Write(string path, long offset, byte[] data)
    {
        using var file = disk.Open(path, FileOpen.OpenExisting);
        file.WriteAt(data, offset);
    }
}
