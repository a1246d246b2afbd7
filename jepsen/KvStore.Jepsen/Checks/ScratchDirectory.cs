using System.Diagnostics;
using KvStore.Shared.Platform;

namespace KvStore.Jepsen.Checks;

/// <summary>
/// A private temporary directory. Outside Windows, a shell removes it if this process is killed together with kvctl.
/// </summary>
internal sealed class ScratchDirectory(string name) : IDisposable
{
    // The shell waits for the end of its input, and then for the guard of the nodes to kill them.
    private const string Script =
        """exec >/dev/null 2>&1; read -r _; [ ! -e "$SCRATCH" ] || { sleep 2; rm -rf -- "$SCRATCH"; }""";

    private Process? _guard;

    public string Path { get; } = System.IO.Path.Combine(System.IO.Path.GetTempPath(), name);

    public void Create()
    {
        if (!OperatingSystem.IsWindows())
            _guard = Process.Start(new ProcessStartInfo("/bin/sh", ["-c", Script])
            {
                RedirectStandardInput = true, Environment = { ["SCRATCH"] = Path },
            });
        PrivateFiles.CreateDirectory(Path);
    }

    /// <summary>Removes the directory, even if another process has created it.</summary>
    public void Dispose()
    {
        if (Directory.Exists(Path)) BusyFiles.DeleteDirectory(Path);
        _guard?.StandardInput.Close();
        _guard?.WaitForExit();
        _guard?.Dispose();
    }
}
