using System.Globalization;
using KvStore.Storage.Engine.Faster;
using KvStore.Storage.Engine.LogFiles;
using KvStore.Storage.FileSystem;

namespace KvStore.Inspect;

/// <summary>Verifies and lists the compressed log files of one store. Opens files for reading only.</summary>
internal sealed class StoreInspection(IFileSystem fileSystem, string directory, TextWriter output, TextWriter error)
{
    private static readonly LogFileSizes Sizes = FasterSizes.LogFilesOf(new FasterOptions());

    public static bool IsStore(IFileSystem fileSystem, string directory) => fileSystem.DirectoryExists(directory)
        && fileSystem.List(directory).Any(name => name.StartsWith(FasterLogFiles.LogName, StringComparison.Ordinal));

    public int Run()
    {
        try
        {
            var files = new SortedDictionary<int, string>();
            foreach (var name in fileSystem.List(directory))
                if (name.Split('.') is ["hlog", "log", var digits, "z"]
                    && int.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var number))
                    files[number] = name;
            foreach (var (number, name) in files) Verify(number, name);
            output.WriteLine($"{files.Count} compressed log files in {directory} are sound");
            return InspectOptions.ExitSound;
        }
        catch (IOException corruption)
        {
            error.WriteLine($"kvinspect: {corruption.Message}");
            return InspectOptions.ExitCorrupt;
        }
    }

    private void Verify(int number, string name)
    {
        using var file =
            new CompressedLogFile(fileSystem.Open($"{directory}/{name}", FileOpen.ReadOnly), number, Sizes);
        using var header = file.ReadBlockTable(ReadMode.Uncached)!;
        var page = new byte[Sizes.PageBytes];
        for (var at = 0; at < Sizes.FileBytes; at += page.Length) file.TryRead(page, at, ReadMode.Uncached);
        output.WriteLine($"{name}: format {(int)header.Format}, {header.BlockOffsets[^1]} bytes for {Sizes.FileBytes}, "
            + $"of which {header.Dictionary.Length} are the dictionary");
    }
}
