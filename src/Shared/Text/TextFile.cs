namespace KvStore.Shared.Text;

/// <summary>The reader for every text file that a user supplies to a node, the SDK or kvctl.</summary>
internal static class TextFile
{
    /// <summary>Reads a file and decodes it with <see cref="TextDecoding.Decode"/>.</summary>
    /// <exception cref="TextInputException">The file is unreadable, too large or not valid text.</exception>
    public static string Read(string path, int bytesMax) => TextDecoding.Decode(ReadBytes(path, bytesMax));

    /// <summary>Reads a file, which may be a pipe or a device, and stops as soon as it exceeds the limit.</summary>
    /// <exception cref="TextInputException">The file is unreadable or too large.</exception>
    public static byte[] ReadBytes(string path, int bytesMax)
    {
        if (path.Length == 0) throw new TextInputException("the path is empty");
        if (path.Contains('\0', StringComparison.Ordinal))
            throw new TextInputException("the path contains a NUL character");
        try
        {
            using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.Read, bufferSize: 0);
            using var content = new MemoryStream();
            var chunk = new byte[16 << 10];
            for (int count; (count = file.Read(chunk)) > 0; content.Write(chunk, 0, count))
                if (content.Length + count > bytesMax) throw new TextInputException(InputLimits.Exceeded(bytesMax));
            return content.ToArray();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new TextInputException(Directory.Exists(path) ? "it is a directory" : e.Message, e);
        }
    }
}
