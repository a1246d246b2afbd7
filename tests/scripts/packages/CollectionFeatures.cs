using System.Text.Json;
using System.Text.Json.Serialization;
using KvStore.Client;
using KvStore.Collections;

/// <summary>Uses KvStore.Collections. packages.sh compiles this file into trimmed and native programs.</summary>
internal static partial class CollectionFeatures
{
    public static async Task CheckAsync(KvClient root)
    {
        var client = root.WithPrefix($"{Guid.NewGuid()}/").WithSerializer(new KvJsonSerializer(UserJson.Default));
        await new KvCollection<User>(client, "users", user => [user.Id]).PutAsync(new User(1, "ann"));
        var byName = KvIndex.Unique<User>("name", user => user.Name.ToLowerInvariant());
        var users = new KvCollection<User>(client, "users", user => [user.Id], byName);
        await users.BuildIndexesAsync();
        await users.PutAsync(new User(2, "bob"));
        var first = await users.QueryAsync(byName, new() { Size = 1 });
        var second = await users.QueryAsync(byName, new() { Cursor = first.NextCursor });
        if (first.Items is not [{ Id: 1 }] || second.Items is not [{ Id: 2 }])
            throw new InvalidOperationException("The result of an index query is wrong.");
    }

    private sealed record User(int Id, string Name);

    // The JSON generator fails if two contexts of a program have the same name, even in different classes.
    [JsonSourceGenerationOptions(JsonSerializerDefaults.Web)]
    [JsonSerializable(typeof(User))]
    private sealed partial class UserJson : JsonSerializerContext;
}
