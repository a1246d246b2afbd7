using System.Text.Json;
using System.Text.Json.Serialization;
using KvStore.Shared.Text;

namespace KvStore.Cli;

/// <summary>
/// A file with the endpoints and credentials of a cluster. Relative paths are resolved against its directory.
/// </summary>
internal sealed record Profile
{
    /// <summary>The path of the profile that a local cluster with TLS creates.</summary>
    public static readonly string Usual = Path.Combine(Local.LocalClusterDirectory.UsualDirectory, "profile.json");

    public string? Endpoints { get; init; }
    public string? AuthorityFile { get; init; }
    public string? CertificateFile { get; init; }
    public string? KeyFile { get; init; }
    public string? User { get; init; }
    public string? PasswordFile { get; init; }
    public string? TokenFile { get; init; }

    [JsonIgnore]
    public CredentialPaths Credentials => new(AuthorityFile, CertificateFile, KeyFile);

    /// <param name="file">The profile's path, or null to use the profile of a local cluster in the working directory,
    /// if there is one.</param>
    /// <exception cref="CommandException">The profile is unreadable or invalid.</exception>
    public static Profile Read(string? file)
    {
        if (file is null && !File.Exists(Usual)) return new Profile();
        file ??= Usual;
        var text = InputFile.Read("the profile", file, InputLimits.SettingsBytesMax);
        try
        {
            return Parse(text, Path.GetDirectoryName(file) ?? "");
        }
        catch (JsonException e)
        {
            throw new CommandException(ExitCode.Usage, $"the profile {file} cannot be read: {e.Message}");
        }
    }

    /// <summary>
    /// Follows the rules of a node's configuration file: names ignore case, the last duplicate wins, null or empty
    /// means not set, and <c>~/</c> is the home directory.
    /// </summary>
    /// <exception cref="JsonException">The text is not a valid profile.</exception>
    internal static Profile Parse(string text, string directory)
    {
        var profile = new Profile();
        foreach (var member in SettingsJson.Parse(text).EnumerateObject())
        {
            var value = TextOf(member.Value, member.Name) is { Length: > 0 } given ? given : null;
            profile = member.Name.ToUpperInvariant() switch
            {
                "ENDPOINTS" => profile with { Endpoints = value },
                "AUTHORITYFILE" => profile with { AuthorityFile = Resolve(value) },
                "CERTIFICATEFILE" => profile with { CertificateFile = Resolve(value) },
                "KEYFILE" => profile with { KeyFile = Resolve(value) },
                "USER" => profile with { User = value },
                "PASSWORDFILE" => profile with { PasswordFile = Resolve(value) },
                "TOKENFILE" => profile with { TokenFile = Resolve(value) },
                _ => throw new JsonException($"'{member.Name}' is not a setting; expected Endpoints, AuthorityFile, "
                    + "CertificateFile, KeyFile, User, PasswordFile or TokenFile"),
            };
        }
        return profile;

        string? Resolve(string? path) => path is null ? null
            : path.StartsWith("~/", StringComparison.Ordinal)
                ? Path.Join(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), path[2..])
                : Path.Combine(directory, path);
    }

    private static string? TextOf(JsonElement value, string name) => value.ValueKind switch
    {
        JsonValueKind.Null or JsonValueKind.String => value.GetString(),
        JsonValueKind.Number => value.GetRawText(),
        JsonValueKind.Array when name.Equals(nameof(Endpoints), StringComparison.OrdinalIgnoreCase) =>
            string.Join(',', value.EnumerateArray().Select(item => TextOf(item, name))),
        _ => throw new JsonException($"{name} must be a string"),
    };

    public void Write(string file) =>
        File.WriteAllBytes(file, JsonSerializer.SerializeToUtf8Bytes(this, ProfileJson.Default.Profile));
}

[JsonSourceGenerationOptions(WriteIndented = true, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(Profile))]
internal sealed partial class ProfileJson : JsonSerializerContext;
