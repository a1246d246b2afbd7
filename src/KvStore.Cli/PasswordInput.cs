using System.Text;
using KvStore.Shared.Text;

namespace KvStore.Cli;

/// <summary>
/// Reads passwords from a file, a terminal or standard input. Passwords are never accepted as arguments, which every
/// user of the machine can see.
/// </summary>
internal static class PasswordInput
{
    /// <exception cref="CommandException">The file cannot be read or contains no password.</exception>
    public static Password FromFile(string file) =>
        InputFile.Read("the password file", file, InputLimits.SecretBytesMax, bytes =>
        {
            var password = FirstLine(TextDecoding.Decode(bytes), file);
            var withMark = FirstLine(Encoding.UTF8.GetString(bytes), file);
            return new Password(password) { AsSetByEarlierReleases = withMark == password ? null : withMark };
        });

    /// <summary>
    /// Prompts for the caller's own password. Redirected standard input is not read, because it carries the command's
    /// data.
    /// </summary>
    public static string Ask(CliConsole console, string user) => console.IsTerminal()
        ? Typed(console, $"Password for {user}")
        : throw new CommandException(ExitCode.Usage,
            $"user {user} needs a password; specify --password-file or set ${GlobalOptions.PasswordVariable}");

    /// <summary>
    /// Reads a new password, by prompting twice on a terminal or from the first line of standard input.
    /// </summary>
    public static async Task<string> AskNewAsync(CliConsole console, string user, CancellationToken cancellationToken)
    {
        if (!console.IsTerminal())
            return FromInput(await StandardInput.ReadTextAsync(console, InputLimits.SecretBytesMax, cancellationToken));
        var password = Typed(console, $"New password for {user}");
        return password == Typed(console, "Repeat the password")
            ? password : throw new CommandException(ExitCode.Usage, "the passwords do not match");
    }

    private static string FromInput(byte[] text)
    {
        try
        {
            return FirstLine(TextDecoding.Decode(text), "standard input");
        }
        catch (TextInputException e)
        {
            throw StandardInput.Unusable(e.Message);
        }
    }

    private static string FirstLine(string text, string source) => text.Split('\r', '\n')[0] is { Length: > 0 } line
        ? line : throw new CommandException(ExitCode.Usage, $"{source} has no password on its first line");

    private static string Typed(CliConsole console, string prompt)
    {
        Console.TreatControlCAsInput = true;
        console.Error.Write($"{prompt}: ");
        try
        {
            var typed = new StringBuilder();
            while (Console.ReadKey(intercept: true) is { Key: not ConsoleKey.Enter } key)
            {
                if (key is { Modifiers: ConsoleModifiers.Control, Key: ConsoleKey.C or ConsoleKey.D })
                    throw new CommandException(ExitCode.Usage, "no password was entered");
                if (key.Key == ConsoleKey.Backspace) typed.Length = Math.Max(0, typed.Length - 1);
                else if (!char.IsControl(key.KeyChar)) typed.Append(key.KeyChar);
            }
            return typed.ToString();
        }
        finally
        {
            Console.TreatControlCAsInput = false;
            console.Error.WriteLine();
        }
    }
}
