using System.Text;
using KvStore.Shared.Text;

namespace KvStore.Cli.Streams;

/// <summary>
/// Writes messages for the user to standard error. Write errors are ignored and the command continues, because there is
/// nowhere to report them.
/// </summary>
internal sealed class MessageWriter(Stream output) : TextWriter
{
    public override Encoding Encoding => Encoding.UTF8;

    public override void Write(char value) => Write(value.ToString());

    public override void Write(string? value)
    {
        try
        {
            output.Write(Encoding.UTF8.GetBytes(value ?? ""));
        }
        catch (IOException)
        {
            // There is nowhere to report a failure of standard error.
        }
    }

    /// <summary>
    /// Writes exactly one line, in one piece so that the lines of several processes do not mix. Control characters are
    /// escaped, because messages quote keys, values and arguments.
    /// </summary>
    public override void WriteLine(string? value) => Write(ControlCharacters.Escape(value ?? "") + "\n");
}
