using System.Text.Json;

namespace KvStore.Client.Internal.Edits;

/// <summary>
/// Finds the stored members that a model does not declare. A null counts as absent, and the default serializer reads
/// names in any case.
/// </summary>
internal static class UndeclaredMembers
{
    /// <summary>Returns the name of such a member of an object itself, or null.</summary>
    public static string? FindOwn(JsonElement stored, IEnumerable<string> declared)
    {
        if (stored.ValueKind != JsonValueKind.Object) return null;

        return stored.EnumerateObject().Where(member => member.Value.ValueKind != JsonValueKind.Null)
            .Select(member => member.Name).Except(declared, StringComparer.OrdinalIgnoreCase).FirstOrDefault();
    }

    /// <exception cref="UnclearElementException">A stored value has a member that the model's values lack.</exception>
    public static void RequireNone(IEnumerable<JsonElement> stored, IEnumerable<JsonElement> before)
    {
        var declared = GroupMembers(before);
        foreach (var members in GroupMembers(stored))
        {
            if (members.Count() > declared[members.Key].Count()) throw new UnclearElementException(members.Key);
            RequireNone(members, declared[members.Key]);
        }
    }

    /// <summary>Groups the members of objects by name, also within arrays.</summary>
    private static ILookup<string, JsonElement> GroupMembers(IEnumerable<JsonElement> values) =>
        values.SelectMany(MembersWithin).Where(member => member.Value.ValueKind != JsonValueKind.Null)
            .ToLookup(member => member.Name, member => member.Value, StringComparer.OrdinalIgnoreCase);

    private static IEnumerable<JsonProperty> MembersWithin(JsonElement value) => value.ValueKind switch
    {
        JsonValueKind.Array => value.EnumerateArray().SelectMany(MembersWithin),
        JsonValueKind.Object => value.EnumerateObject(),
        _ => [],
    };
}
