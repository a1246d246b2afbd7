using System.Text.Json;
using System.Text.Json.Serialization;

namespace KvStore.Cli;

/// <summary>A file that says which cluster is meant and how it is reached; paths in it begin where it is.</summary>
internal sealed record Profile
{
    /// <summary>That of a local cluster with TLS.</summary>
    public static readonly string Usual = Path.Combine(Local.LocalStore.UsualDirectory, "profile.json");

    public string? Endpoints { get; init; }
    public string? AuthorityFile { get; init; }
    public string? CertificateFile { get; init; }
    public string? KeyFile { get; init; }
    public string? User { get; init; }
    public string? PasswordFile { get; init; }

    [JsonIgnore]
    public CredentialPaths Credentials => new(AuthorityFile, CertificateFile, KeyFile);

    /// <param name="file">Null: that of a local cluster in the working directory, if there is one.</param>
    /// <exception cref="CommandException">It cannot be read.</exception>
    public static Profile Read(string? file)
    {
        if (file is null && !File.Exists(Usual)) return new Profile();
        file ??= Usual;
        try
        {
            var profile = JsonSerializer.Deserialize(File.ReadAllBytes(file), ProfileJson.Default.Profile)!;
            return profile with
            {
                AuthorityFile = Beside(profile.AuthorityFile), CertificateFile = Beside(profile.CertificateFile),
                KeyFile = Beside(profile.KeyFile), PasswordFile = Beside(profile.PasswordFile),
            };
        }
        catch (Exception e) when (e is JsonException or IOException or UnauthorizedAccessException)
        {
            throw new CommandException(ExitCode.Usage, $"the profile {file} cannot be read: {e.Message}");
        }

        string? Beside(string? path) => path is null
            ? null : Path.Combine(Path.GetDirectoryName(file) ?? "", path);
    }

    public void Write(string file) =>
        File.WriteAllBytes(file, JsonSerializer.SerializeToUtf8Bytes(this, ProfileJson.Default.Profile));
}

[JsonSourceGenerationOptions(WriteIndented = true, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow)]
[JsonSerializable(typeof(Profile))]
internal sealed partial class ProfileJson : JsonSerializerContext;
