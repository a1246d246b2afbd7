using System.Runtime.InteropServices;

namespace KvStore.Cli.Streams;

/// <summary>Brings files to the disk. The runtime's own way says nothing when that fails.</summary>
internal static class DurableFiles
{
    /// <exception cref="IOException">It is not on the disk.</exception>
    public static void Sync(FileStream file)
    {
        file.Flush();
        Require(DescriptorCalls.Sync((int)file.SafeFileHandle.DangerousGetHandle()), file.Name);
    }

    /// <summary>Makes a folder and those above it, which stay when the machine loses its power.</summary>
    /// <exception cref="IOException">They may not.</exception>
    public static void CreateFolder(string folder)
    {
        if (Directory.Exists(folder)) return;
        var above = Path.GetDirectoryName(Path.GetFullPath(folder))!;
        CreateFolder(above);
        Directory.CreateDirectory(folder);
        SyncFolder(above);
    }

    /// <summary>The names in a folder stay as they are when the machine loses its power.</summary>
    /// <exception cref="IOException">They may not.</exception>
    public static void SyncFolder(string folder)
    {
        var descriptor = DescriptorCalls.Open(folder, DescriptorCalls.ReadOnly);
        Require(descriptor, folder);
        try
        {
            Require(DescriptorCalls.Sync(descriptor), folder);
        }
        finally
        {
            _ = DescriptorCalls.Close(descriptor);
        }
    }

    private static void Require(int result, string path)
    {
        if (result < 0)
            throw new IOException($"{path} does not reach the disk: {Marshal.GetPInvokeErrorMessage(
                Marshal.GetLastPInvokeError())}");
    }
}
