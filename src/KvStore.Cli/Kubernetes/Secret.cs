using System.Text;
using System.Text.Json.Nodes;

namespace KvStore.Cli.Kubernetes;

/// <summary>A Kubernetes secret whose values are text. It may not be stored yet.</summary>
internal sealed class Secret
{
    private readonly KubernetesApi _api;
    private readonly HelmRelease _release;
    private JsonNode _object;

    private Secret(KubernetesApi api, HelmRelease release, JsonNode item) =>
        (_api, _release, _object) = (api, release, item);

    public bool Exists => _object["metadata"]!["resourceVersion"] is not null;

    public IEnumerable<string> Keys => Data.Select(entry => entry.Key);

    /// <summary>Null means that the key is absent.</summary>
    public string? this[string key]
    {
        get => (string?)Data[key] is { } encoded ? Encoding.UTF8.GetString(Convert.FromBase64String(encoded)) : null;
        set
        {
            if (value is null) Data.Remove(key);
            else Data[key] = Convert.ToBase64String(Encoding.UTF8.GetBytes(value));
        }
    }

    private JsonObject Data => (_object["data"] ??= new JsonObject()).AsObject();

    public static async Task<Secret> ReadAsync(KubernetesApi api, HelmRelease release, string name,
        CancellationToken cancellationToken) =>
        new(api, release, await api.FindAsync($"{release.Secrets}/{name}", cancellationToken)
            ?? release.NewObject("v1", "Secret", name));

    /// <exception cref="CommandException">The key is absent or empty.</exception>
    public string Require(string key) => this[key] is { Length: > 0 } value ? value
        : throw new CommandException(ExitCode.Error, $"the secret {_object["metadata"]!["name"]} has no {key}");

    /// <summary>Fails if another process has created or changed the secret since it was read.</summary>
    public async Task SaveAsync(CancellationToken cancellationToken) =>
        _object = await _api.SaveAsync(_release.Secrets, _object, cancellationToken);
}
