using Amazon;
using Amazon.Runtime;
using Amazon.Runtime.CredentialManagement;
using Amazon.S3;

namespace KvStore.Backup.Storage;

/// <summary>
/// Where a bucket is and who asks for it (docs/operating/s3.md). Nothing is left for the SDK to find out: its search
/// for keys and for a region ends at the machine's metadata address.
/// </summary>
/// <param name="Bucket">Its name.</param>
/// <param name="Folder">Without '/' at its ends; "": the whole bucket.</param>
/// <param name="Endpoint">Null: that of AWS.</param>
/// <param name="Region">What requests are signed for.</param>
/// <param name="Keys">Null: the user asks for those of the machine's role.</param>
internal sealed record S3Settings(string Bucket, string Folder, Uri? Endpoint, string Region, S3Credentials? Keys)
{
    public const string Scheme = "s3://";
    private const string MachineRoleVariable = "KVCTL_S3_MACHINE_ROLE";
    private const string WebIdentityVariable = "KVCTL_S3_WEB_IDENTITY";

    /// <summary>What stores without regions expect in a signature.</summary>
    private const string AnyRegion = "us-east-1";

    /// <summary>Reads variables and files; asks nobody.</summary>
    /// <exception cref="KvBackupException">Something is missing or wrong.</exception>
    public static S3Settings Read(string place, Func<string, string?> environment)
    {
        var byRole = Of(MachineRoleVariable) == "true";
        // The SDK has no other switches for these, and they are set before its first type is used.
        if (!byRole) Environment.SetEnvironmentVariable("AWS_EC2_METADATA_DISABLED", "true");
        Environment.SetEnvironmentVariable("AWS_CSM_ENABLED", "false");

        var names = place[Scheme.Length..].TrimEnd('/').Split('/');
        if (names.Any(name => name is "" or "." or "..")
            || !names[0].All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '.' or '_'))
            throw Wrong($"'{place}' is not s3://BUCKET/FOLDER");
        var profile = ReadProfile(Of);
        var endpoint = ReadEndpoint(Of("AWS_ENDPOINT_URL_S3") ?? Of("AWS_ENDPOINT_URL") ?? profile?.EndpointUrl);
        var region = Of("AWS_REGION") ?? Of("AWS_DEFAULT_REGION") ?? profile?.Region?.SystemName
            ?? (endpoint is not null ? AnyRegion
                : throw Wrong($"{place} needs AWS_REGION, or AWS_ENDPOINT_URL for another store than that of AWS"));
        if (!region.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_'))
            throw Wrong($"'{region}' is no region, such as eu-west-1");
        var byToken = Of(WebIdentityVariable) == "true";
        if (byRole && byToken) throw Wrong($"Set either {MachineRoleVariable} or {WebIdentityVariable}, not both.");
        if (!byRole && !byToken) ReadKeys(Of, profile?.Options);
        var keys = byRole ? null
            : byToken ? new S3Credentials(ReadWebIdentity(Of, endpoint, region).ExchangeAsync)
            : new S3Credentials(_ => Task.FromResult(ReadKeys(Of, ReadProfile(Of)?.Options)));
        return new S3Settings(names[0], string.Join('/', names[1..]), endpoint, region, keys);

        string? Of(string variable) => environment(variable)?.Trim() is { Length: > 0 } text ? text : null;
    }

    /// <exception cref="KvBackupException">The machine's role is asked for, and it has none.</exception>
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
        // Many stores refuse checksums behind the body. Content-MD5 and the signature cover what is sent.
        config.RequestChecksumCalculation = RequestChecksumCalculation.WHEN_REQUIRED;
        config.ResponseChecksumValidation = ResponseChecksumValidation.WHEN_REQUIRED;
        try
        {
            return new AmazonS3Client((AWSCredentials?)Keys ?? new InstanceProfileAWSCredentials(), config);
        }
        catch (Exception e) when (e is AmazonServiceException or AmazonClientException or InvalidOperationException
            or HttpRequestException)
        {
            throw new KvBackupException(KvBackupError.Failed, $"{Scheme}{Bucket}: {e.Message}");
        }
    }

    private static CredentialProfile? ReadProfile(Func<string, string?> of)
    {
        var named = of("AWS_SHARED_CREDENTIALS_FILE");
        if (named is not null && !File.Exists(named)) throw Wrong($"AWS_SHARED_CREDENTIALS_FILE: there is no {named}");
        var path = named ?? (of("HOME") is { } home ? Path.Combine(home, ".aws", "credentials") : null);
        var name = of("AWS_PROFILE");
        try
        {
            if (path is not null
                && new SharedCredentialsFile(Path.GetFullPath(path)).TryGetProfile(name ?? "default", out var profile))
                return profile;
        }
        catch (InvalidDataException)
        {
            // The SDK's message quotes the line, which may hold a key.
            throw Wrong($"{path}, or the file config beside it, has a line that is neither [PROFILE] nor NAME = VALUE");
        }
        return name is null ? null : throw Wrong($"AWS_PROFILE: there is no profile '{name}' in {path}");
    }

    private static Uri? ReadEndpoint(string? text)
    {
        if (text is null) return null;
        return Uri.TryCreate(text, UriKind.Absolute, out var endpoint) && endpoint.Scheme is "http" or "https"
            ? endpoint : throw Wrong($"the S3 endpoint '{text}' is not https://HOST or http://HOST");
    }

    private static WebIdentity ReadWebIdentity(Func<string, string?> of, Uri? store, string region)
    {
        // The token of another store must never be sent to AWS just because a variable is missing.
        var endpoint = ReadEndpoint(of("AWS_ENDPOINT_URL_STS") ?? of("AWS_ENDPOINT_URL"));
        if (endpoint is null && store is not null) throw Missing("AWS_ENDPOINT_URL_STS when an S3 endpoint is set");
        return new WebIdentity(of("AWS_WEB_IDENTITY_TOKEN_FILE") ?? throw Missing("AWS_WEB_IDENTITY_TOKEN_FILE"),
            of("AWS_ROLE_ARN") ?? throw Missing("AWS_ROLE_ARN"), of("AWS_ROLE_SESSION_NAME") ?? "kvstore-backup",
            endpoint, region);

        static KvBackupException Missing(string what) => Wrong($"{WebIdentityVariable}=true requires {what}.");
    }

    private static ImmutableCredentials ReadKeys(Func<string, string?> of, CredentialProfileOptions? profile)
    {
        var (id, secret, token) = (of("AWS_ACCESS_KEY_ID"), of("AWS_SECRET_ACCESS_KEY"), of("AWS_SESSION_TOKEN"));
        if (id is null && secret is null)
            (id, secret, token) = (profile?.AccessKey, profile?.SecretKey, profile?.Token);
        if (string.IsNullOrEmpty(id) || string.IsNullOrEmpty(secret))
            throw Wrong("S3 needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or both in ~/.aws/credentials. To use a "
                + $"role, set {MachineRoleVariable}=true on EC2 or {WebIdentityVariable}=true in Kubernetes.");
        return new ImmutableCredentials(id, secret, token);
    }

    private static KvBackupException Wrong(string message) => new(KvBackupError.InvalidArgument, message);
}
