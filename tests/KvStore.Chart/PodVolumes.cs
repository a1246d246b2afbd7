using System.Text.Json.Nodes;

namespace KvStore.Chart;

/// <summary>Provisions volume claims, and provides the volumes of pods as directories.</summary>
internal sealed class PodVolumes(ApiServer api, string home)
{
    private const string Claims = $"{ApiServer.Namespace}/persistentvolumeclaims";

    private readonly HashSet<string> _provisioned = [];
    private readonly List<(string Secret, string Directory)> _mounts = [];
    private readonly Dictionary<string, Dictionary<string, string>> _secrets = [];
    private readonly Lock _lock = new();

    public Task CreateClassAsync()
    {
        var annotations = new Dictionary<string, string> { ["storageclass.kubernetes.io/is-default-class"] = "true" };
        return api.PostAsync("/apis/storage.k8s.io/v1/storageclasses",
            new { metadata = new { name = "local", annotations }, provisioner = "test", allowVolumeExpansion = true });
    }

    public async Task<string> MountAsync(string secret)
    {
        var directory = Directory.CreateDirectory($"{home}/mounted/{Guid.NewGuid()}").FullName;
        foreach (var (name, content) in (await api.SecretAsync(secret))!)
            await File.WriteAllTextAsync($"{directory}/{name}", content);
        Follow(secret, directory);
        return directory;
    }

    public Task SecretChangedAsync(JsonNode secret, bool isDeleted)
    {
        var name = secret.Text("metadata/name");
        lock (_lock)
        {
            _secrets[name] = isDeleted ? [] : ApiServer.EntriesOf(secret);
            foreach (var mount in _mounts.Where(mount => mount.Secret == name)) Refresh(name, mount.Directory);
        }
        return Task.CompletedTask;
    }

    public async Task ClaimChangedAsync(JsonNode claim, bool isDeleted)
    {
        var (name, uid) = (claim.Text("metadata/name"), claim.Text("metadata/uid"));
        if (isDeleted) Directory.Delete($"{home}/volumes/{uid}", recursive: true);
        if (isDeleted || !_provisioned.Add(uid)) return;
        // Create lost+found, which every new ext4 file system contains.
        Directory.CreateDirectory($"{home}/volumes/{uid}/lost+found");
        var spec = new
        {
            capacity = claim.At("spec/resources/requests"), accessModes = claim.At("spec/accessModes"),
            hostPath = new { path = $"{home}/volumes/{uid}" },
        };
        await api.PostAsync("/api/v1/persistentvolumes", new { metadata = new { name = uid }, spec });
        var annotations = new Dictionary<string, string> { ["pv.kubernetes.io/bind-completed"] = "yes" };
        await api.PatchAsync($"{Claims}/{name}",
            new { metadata = new { annotations }, spec = new { volumeName = uid } });
        await api.PatchAsync($"{Claims}/{name}/status", new { status = new { phase = "Bound" } });
    }

    /// <summary>Returns the directory of each volume. Like a kubelet, it waits for missing secrets.</summary>
    public async Task<Dictionary<string, string>> ProvideAsync(JsonNode pod)
    {
        Dictionary<string, string> directories = [];
        foreach (var volume in pod.Items("spec/volumes"))
        {
            var directory = $"{home}/pods/{pod.Text("metadata/uid")}/{volume["name"]}";
            if (volume["persistentVolumeClaim"] is { } claim)
                directory = $"{home}/volumes/"
                    + (await api.FindAsync($"{Claims}/{claim["claimName"]}")).Text("metadata/uid");
            Directory.CreateDirectory(directory);
            foreach (var (name, content) in await FilesOfAsync(pod, volume))
            {
                await File.WriteAllTextAsync($"{directory}/{name}", content);
                var mode = (int?)(volume["secret"] ?? volume["projected"])!["defaultMode"];
                if (OperatingSystem.IsLinux()) File.SetUnixFileMode($"{directory}/{name}", (UnixFileMode)mode!);
            }
            if (volume["secret"] is { } secret) Follow(secret.Text("secretName"), directory);
            directories[volume.Text("name")] = directory;
        }
        var all = string.Join(' ', directories.Values);
        await Shell.RunAsync($"chgrp -R {pod.Text("spec/securityContext/fsGroup")} {all}; chmod g+rwxs {all}");
        return directories;
    }

    /// <summary>
    /// Keeps a mounted directory in sync with its secret, which may have changed since the directory was filled.
    /// </summary>
    private void Follow(string secret, string directory)
    {
        lock (_lock)
        {
            _mounts.Add((secret, directory));
            Refresh(secret, directory);
        }
    }

    private void Refresh(string secret, string directory)
    {
        foreach (var (name, content) in _secrets.GetValueOrDefault(secret) ?? [])
            File.WriteAllText($"{directory}/{name}", content);
    }

    private async Task<Dictionary<string, string>> FilesOfAsync(JsonNode pod, JsonNode volume)
    {
        Dictionary<string, string>? files = [];
        if (volume.Text("secret/secretName") is { Length: > 0 } secret)
            await Check.UntilAsync(async () => (files = await api.SecretAsync(secret)) is not null, $"{secret} exists");
        foreach (var source in volume.Items("projected/sources"))
        {
            if (source["serviceAccountToken"] is { } token) files[token.Text("path")] = await TokenOfAsync(pod);
            if (source["downwardAPI"] is not null) files["namespace"] = pod.Text("metadata/namespace");
            if (source["configMap"] is not { } map) continue;
            JsonNode? stored = null;
            await Check.UntilAsync(
                async () => (stored = await api.FindAsync($"{ApiServer.Namespace}/configmaps/{map["name"]}")) != null,
                $"{map["name"]} exists");
            foreach (var (name, content) in stored!["data"]!.AsObject()) files[name] = (string)content!;
        }
        return files;
    }

    private async Task<string> TokenOfAsync(JsonNode pod) => (await api.PostAsync(
        $"{ApiServer.Namespace}/serviceaccounts/{pod.Text("spec/serviceAccountName")}/token", new { spec = new { } }))
        .Text("status/token");
}
