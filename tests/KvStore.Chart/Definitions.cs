using System.Text.Json.Nodes;

namespace KvStore.Chart;

/// <summary>
/// Installs custom resource definitions that accept any fields. They replace the definitions that an operator such as
/// cert-manager would install.
/// </summary>
internal static class Definitions
{
    public static async Task InstallAsync(ApiServer api, string group, params string[] kinds)
    {
        foreach (var kind in kinds)
        {
            var plural = $"{kind.ToLowerInvariant()}s";
            var anything = new JsonObject { ["type"] = "object", ["x-kubernetes-preserve-unknown-fields"] = true };
            object[] versions =
                [new { name = "v1", served = true, storage = true, schema = new { openAPIV3Schema = anything } }];
            await api.PostAsync("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", new
            {
                metadata = new { name = $"{plural}.{group}" },
                spec = new { group, scope = "Namespaced", names = new { kind, plural }, versions },
            });
            await Check.UntilAsync(async () => (await api.FindAsync($"/apis/{group}/v1")).Items("resources")
                .Exists(resource => resource.Text("name") == plural), $"{kind} is served");
        }
    }
}
