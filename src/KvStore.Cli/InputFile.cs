using KvStore.Shared.Text;

namespace KvStore.Cli;

/// <summary>Reads a text file that the user names, and reports a bad one as a usage error.</summary>
internal static class InputFile
{
    /// <param name="kind">The file's purpose, such as "the profile".</param>
    /// <exception cref="CommandException">The file is unreadable, too large or not valid text.</exception>
    public static string Read(string kind, string path, int bytesMax) =>
        Read(kind, path, bytesMax, TextDecoding.Decode);

    /// <inheritdoc cref="Read(string, string, int)"/>
    public static T Read<T>(string kind, string path, int bytesMax, Func<byte[], T> decode)
    {
        try
        {
            return decode(TextFile.ReadBytes(path, bytesMax));
        }
        catch (TextInputException e)
        {
            throw new CommandException(ExitCode.Usage, $"{kind} {path} cannot be read: {e.Message}");
        }
    }
}
