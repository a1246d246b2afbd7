using System.Net;
using Amazon;
using Amazon.Runtime;
using Amazon.SecurityToken;
using Amazon.SecurityToken.Model;
using KvStore.Shared.Text;

namespace KvStore.Backup.Storage;

/// <summary>Exchanges a web identity token, such as a Kubernetes service account token, for temporary keys.</summary>
/// <param name="TokenFile">The token's file. It is read for each exchange, because the platform rotates the
/// token.</param>
/// <param name="Role">The ARN of the role to assume.</param>
/// <param name="SessionName">Identifies the session in the provider's audit log.</param>
/// <param name="Endpoint">The address of the Security Token Service (STS), or null for the regional STS of AWS.</param>
/// <param name="Region">The region of the bucket.</param>
internal sealed record WebIdentity(string TokenFile, string Role, string SessionName, Uri? Endpoint, string Region)
{
    /// <exception cref="KvBackupException">The token file is unusable, or STS rejects the token.</exception>
    public async Task<ImmutableCredentials> ExchangeAsync(CancellationToken cancellationToken)
    {
        var config = new AmazonSecurityTokenServiceConfig
        {
            DefaultConfigurationMode = DefaultConfigurationMode.Standard, IgnoreConfiguredEndpointUrls = true,
            AllowAutoRedirect = false,
        };
        if (Endpoint is null) config.RegionEndpoint = RegionEndpoint.GetBySystemName(Region);
        else (config.ServiceURL, config.AuthenticationRegion) = (Endpoint.AbsoluteUri, Region);
        using var sts = new AmazonSecurityTokenServiceClient(new AnonymousAWSCredentials(), config);
        var request = new AssumeRoleWithWebIdentityRequest
        {
            RoleArn = Role, RoleSessionName = SessionName, WebIdentityToken = ReadToken(),
        };
        try
        {
            var response = await sts.AssumeRoleWithWebIdentityAsync(request, cancellationToken).ConfigureAwait(false);
            return response.Credentials is { AccessKeyId.Length: > 0, SecretAccessKey.Length: > 0 } keys
                ? new ImmutableCredentials(keys.AccessKeyId, keys.SecretAccessKey, keys.SessionToken)
                : throw new IOException($"STS returned no credentials for the role {Role}");
        }
        catch (AmazonServiceException e) when (e.ErrorCode is not ("Throttling" or "IDPCommunicationError")
            && e.StatusCode is HttpStatusCode.BadRequest or HttpStatusCode.Unauthorized or HttpStatusCode.Forbidden)
        {
            throw new KvBackupException(KvBackupError.PermissionDenied,
                $"STS rejected the web identity token in {TokenFile} ({e.ErrorCode}). Check the token and the trust "
                + $"policy of the role {Role}.", e);
        }
    }

    private string ReadToken()
    {
        try
        {
            return TextFile.Read(TokenFile, InputLimits.SecretBytesMax).Trim() is { Length: > 0 } token
                ? token : throw Unusable("it is empty");
        }
        catch (TextInputException e)
        {
            throw Unusable(e.Message);
        }
    }

    private KvBackupException Unusable(string reason) =>
        new(KvBackupError.InvalidArgument, $"AWS_WEB_IDENTITY_TOKEN_FILE {TokenFile} cannot be used: {reason}");
}
