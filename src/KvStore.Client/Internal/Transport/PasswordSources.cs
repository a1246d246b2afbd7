using KvStore.Shared.Text;

namespace KvStore.Client.Internal.Transport;

/// <summary>The ways in which the options can supply a password.</summary>
internal static class PasswordSources
{
    /// <summary>
    /// Returns the function that supplies the password at each sign-in. If a password file is configured, it first
    /// checks that the file is readable.
    /// </summary>
    /// <exception cref="KvInvalidArgumentException">The password file cannot be used.</exception>
    public static Func<CancellationToken, ValueTask<string>> Open(KvClientOptions options)
    {
        if (options.PasswordProvider is { } provider) return provider;
        if (options.PasswordFile is not { Length: > 0 } path) return _ => new ValueTask<string>(options.Password!);
        _ = Read(path);
        return _ => new ValueTask<string>(Read(path));
    }

    private static string Read(string path)
    {
        try
        {
            return TextFile.Read(path, InputLimits.SecretBytesMax).Split('\r', '\n')[0] is { Length: > 0 } password
                ? password
                : throw new KvInvalidArgumentException($"The first line of the password file {path} is empty.");
        }
        catch (TextInputException e)
        {
            throw new KvInvalidArgumentException($"The password file {path} cannot be read: {e.Message}",
                KvOutcome.NotApplied, e);
        }
    }
}
