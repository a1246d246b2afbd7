using KvStore.Shared.Text;

namespace KvStore.Cli;

/// <summary>Reads the file that <c>--key-file</c> names.</summary>
internal static class BackupKeyFile
{
    private const int Bytes = 32;

    /// <summary>Reads an encryption key of 32 bytes from a file that stores it in base64.</summary>
    /// <exception cref="CommandException">The file does not contain a valid key.</exception>
    public static byte[] Read(string path)
    {
        var text = InputFile.Read("the key file", path, InputLimits.SecretBytesMax).Trim();
        var key = new byte[Bytes];
        if (Convert.TryFromBase64String(text, key, out var length) && length == Bytes) return key;
        throw new CommandException(ExitCode.Usage,
            $"{path} does not contain a valid key; expected 32 random bytes in base64, as printed by openssl rand "
            + "-base64 32");
    }
}
