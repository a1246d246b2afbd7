using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace KvStore.Client.Internal.Configuration;

/// <summary>A placeholder options type that makes the host validate a registered client at startup.</summary>
internal sealed class ClientStartupOptions;

/// <summary>Builds the options of a registered client at startup, and reports any validation errors.</summary>
internal sealed class ClientStartValidation(IServiceProvider provider, ClientRegistration registration)
    : IValidateOptions<ClientStartupOptions>
{
    public ValidateOptionsResult Validate(string? name, ClientStartupOptions options)
    {
        if (name != registration.StartName) return ValidateOptionsResult.Skip;
        try
        {
            var settings = registration.OptionsOf(provider);
            KvClient.Check(settings);
            var failures =
                provider.GetServices<IValidateOptions<KvClientOptions>>()
                    .Select(check => check.Validate(registration.Name, settings)).Where(result => result.Failed)
                    .SelectMany(result => result.Failures!).ToList();
            return failures.Count == 0 ? ValidateOptionsResult.Success : ValidateOptionsResult.Fail(failures);
        }
        catch (KvInvalidArgumentException e)
        {
            var which = registration.Name.Length > 0 ? $"KvStore client '{registration.Name}'" : "KvStore client";
            return ValidateOptionsResult.Fail($"{which}: {e.Message}");
        }
    }
}
