using Amazon;
using Amazon.Runtime;
using Amazon.Runtime.CredentialManagement;
using Amazon.S3;
using KvStore.Shared.Text;

namespace KvStore.Backup.Storage;

/// <summary>
/// The address of a bucket and the credentials for it (docs/operating/s3.md). Every AWS client must be given its
/// credentials, its region or endpoint, and its configuration mode. Otherwise the AWS SDK queries the instance metadata
/// service for the missing setting, and only a process-wide environment variable can disable that query.
/// </summary>
/// <param name="Bucket">The name of the bucket.</param>
/// <param name="Folder">The key prefix without a leading or trailing '/', or "" for the whole bucket.</param>
/// <param name="Endpoint">The address of the store, or null for AWS.</param>
/// <param name="Region">The region for which requests are signed.</param>
/// <param name="Keys">The credentials, or null if the user has chosen the instance role.</param>
internal sealed record S3Settings(string Bucket, string Folder, Uri? Endpoint, string Region, S3Credentials? Keys)
{
    public const string Scheme = "s3://";
    private const string MachineRoleVariable = "KVCTL_S3_MACHINE_ROLE";
    private const string WebIdentityVariable = "KVCTL_S3_WEB_IDENTITY";

    /// <summary>The region that stores without regions expect in a signature.</summary>
    private const string AnyRegion = "us-east-1";

    /// <summary>Reads environment variables and files, without any network request.</summary>
    /// <exception cref="KvBackupException">A setting is missing or invalid.</exception>
    public static S3Settings Read(string location, Func<string, string?> environment)
    {
        var byRole = Of(MachineRoleVariable) == "true";
        var names = location[Scheme.Length..].TrimEnd('/').Split('/');
        if (names.Any(name => name is "" or "." or "..")
            || !names[0].All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '.' or '_'))
            throw Invalid($"'{location}' is not a valid backup location. Expected s3://BUCKET/FOLDER.");
        var profile = ReadProfile(Of);
        var endpoint = ReadEndpoint(Of("AWS_ENDPOINT_URL_S3") ?? Of("AWS_ENDPOINT_URL") ?? profile?.EndpointUrl);
        var region = Of("AWS_REGION") ?? Of("AWS_DEFAULT_REGION") ?? profile?.Region?.SystemName
            ?? (endpoint is not null ? AnyRegion
                : throw Invalid($"{location} needs AWS_REGION, or AWS_ENDPOINT_URL for a store other than AWS"));
        if (!region.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_'))
            throw Invalid($"'{region}' is not a valid region. Expected a name such as eu-west-1.");
        var byToken = Of(WebIdentityVariable) == "true";
        if (byRole && byToken) throw Invalid($"Set either {MachineRoleVariable} or {WebIdentityVariable}, not both.");
        if (!byRole && !byToken) ReadKeys(Of, profile?.Options);
        var keys = byRole ? null
            : byToken ? new S3Credentials(ReadWebIdentity(Of, endpoint, region).ExchangeAsync)
            : new S3Credentials(_ => Task.FromResult(ReadKeys(Of, ReadProfile(Of)?.Options)));
        return new S3Settings(names[0], string.Join('/', names[1..]), endpoint, region, keys);

        string? Of(string variable) => environment(variable)?.Trim() is { Length: > 0 } text ? text : null;
    }

    /// <exception cref="KvBackupException">The instance role was chosen, but the machine has none.</exception>
    public AmazonS3Client NewClient()
    {
        var config = new AmazonS3Config
        {
            DefaultConfigurationMode = DefaultConfigurationMode.Standard, IgnoreConfiguredEndpointUrls = true,
            AllowAutoRedirect = false,
        };
        if (Endpoint is null) config.RegionEndpoint = RegionEndpoint.GetBySystemName(Region);
        else
        {
            (config.ServiceURL, config.AuthenticationRegion) = (Endpoint.AbsoluteUri, Region);
            config.ForcePathStyle = true;
        }
        // Use the SDK's checksums only where they are required, because many stores reject trailing checksums.
        // Content-MD5 and the signature still protect the body.
        config.RequestChecksumCalculation = RequestChecksumCalculation.WHEN_REQUIRED;
        config.ResponseChecksumValidation = ResponseChecksumValidation.WHEN_REQUIRED;
        try
        {
            return new AmazonS3Client((AWSCredentials?)Keys ?? new InstanceProfileAWSCredentials(), config);
        }
        catch (Exception e) when (e is AmazonServiceException or AmazonClientException or InvalidOperationException
            or HttpRequestException)
        {
            throw new KvBackupException(KvBackupError.Failed, $"{Scheme}{Bucket}: {e.Message}", e);
        }
    }

    private static CredentialProfile? ReadProfile(Func<string, string?> of)
    {
        var named = of("AWS_SHARED_CREDENTIALS_FILE");
        if (named is not null && !File.Exists(named))
            throw Invalid($"AWS_SHARED_CREDENTIALS_FILE: {named} does not exist");
        var path = named
            ?? ((of("HOME") ?? of("USERPROFILE")) is { } home ? Path.Combine(home, ".aws", "credentials") : null);
        var name = of("AWS_PROFILE");
        if (path is not null)
        {
            RequireSmallText(path);
            RequireSmallText(Path.Combine(Path.GetDirectoryName(Path.GetFullPath(path))!, "config"));
        }
        try
        {
            if (path is not null
                && new SharedCredentialsFile(Path.GetFullPath(path)).TryGetProfile(name ?? "default", out var profile))
                return profile;
        }
        catch (InvalidDataException)
        {
            // The AWS SDK's message is omitted, because it quotes the malformed line, which may contain a secret key.
            throw Invalid($"{path} or the file 'config' beside it is malformed. Expected [PROFILE] or NAME = VALUE.");
        }
        return name is null ? null : throw Invalid($"AWS_PROFILE: there is no profile '{name}' in {path}");
    }

    /// <summary>
    /// Checks the size of a profile file in advance, because the AWS SDK reads the whole file regardless of its size.
    /// </summary>
    private static void RequireSmallText(string path)
    {
        try
        {
            if (File.Exists(path)) TextFile.Read(path, InputLimits.SettingsBytesMax);
        }
        catch (TextInputException e)
        {
            throw Invalid($"the AWS profile file {path} cannot be read: {e.Message}");
        }
    }

    private static Uri? ReadEndpoint(string? text)
    {
        if (text is null) return null;
        return Uri.TryCreate(text, UriKind.Absolute, out var endpoint) && endpoint.Scheme is "http" or "https"
            ? endpoint : throw Invalid($"'{text}' is not a valid endpoint. Expected https://HOST or http://HOST.");
    }

    private static WebIdentity ReadWebIdentity(Func<string, string?> of, Uri? store, string region)
    {
        // Require an explicit STS endpoint for a store other than AWS. Otherwise a missing variable would cause that
        // store's token to be sent to AWS.
        var endpoint = ReadEndpoint(of("AWS_ENDPOINT_URL_STS") ?? of("AWS_ENDPOINT_URL"));
        if (endpoint is null && store is not null) throw Missing("AWS_ENDPOINT_URL_STS when an S3 endpoint is set");
        return new WebIdentity(of("AWS_WEB_IDENTITY_TOKEN_FILE") ?? throw Missing("AWS_WEB_IDENTITY_TOKEN_FILE"),
            of("AWS_ROLE_ARN") ?? throw Missing("AWS_ROLE_ARN"), of("AWS_ROLE_SESSION_NAME") ?? "kvstore-backup",
            endpoint, region);

        static KvBackupException Missing(string what) => Invalid($"{WebIdentityVariable}=true requires {what}.");
    }

    private static ImmutableCredentials ReadKeys(Func<string, string?> of, CredentialProfileOptions? profile)
    {
        var (id, secret, token) = (of("AWS_ACCESS_KEY_ID"), of("AWS_SECRET_ACCESS_KEY"), of("AWS_SESSION_TOKEN"));
        if (id is null && secret is null)
            (id, secret, token) = (profile?.AccessKey, profile?.SecretKey, profile?.Token);
        if (string.IsNullOrEmpty(id) || string.IsNullOrEmpty(secret))
            throw Invalid("S3 needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or both in ~/.aws/credentials. To use "
                + $"a role, set {MachineRoleVariable}=true on EC2 or {WebIdentityVariable}=true in Kubernetes.");
        return new ImmutableCredentials(id, secret, token);
    }

    private static KvBackupException Invalid(string message) => new(KvBackupError.InvalidArgument, message);
}
