using System.Text.Json;

namespace KvStore.Client.Internal.Edits;

/// <summary>
/// Describes an array element by the values that a copy of it would keep. Each value is a scalar with its path.
/// </summary>
internal sealed class ElementProfile
{
    /// <param name="node">The element.</param>
    /// <param name="paths">The numbers of the paths in the record, which keep the values short.</param>
    public ElementProfile(ModelNode node, Dictionary<(int Parent, string Name), int> paths)
    {
        Node = node;
        var id = node.Children.FirstOrDefault(member => member.Name.Equals("id", StringComparison.OrdinalIgnoreCase));
        Id = id is null || IsBlank(id.Text) ? "" : id.Text;

        foreach (var child in node.IsContainer ? node.Children : [node])
            if (child != id) Collect(child, -1, paths);

        Key = HasId ? $"id:{Id}" : Join(Labels);
        Names = Labels.Count > 0 ? Labels : [Join(Values)];
    }

    public ModelNode Node { get; }

    /// <summary>The element's own id, which is not among the values. It is empty if the element has none.</summary>
    public string Id { get; }

    public HashSet<string> Values { get; } = [];

    /// <summary>The values that are neither blank nor Boolean.</summary>
    public List<string> Significant { get; } = [];

    /// <summary>The texts and references outside nested arrays, in the order of the members.</summary>
    public List<string> Labels { get; } = [];

    /// <summary>The id, or else all labels. It is empty if the element has neither.</summary>
    public string Key { get; }

    /// <summary>The labels, or else all values as one.</summary>
    public List<string> Names { get; }

    /// <summary>The first text usually says what an element is, and the later ones describe its state.</summary>
    public string Name => Names[0];

    public int Position => Node.Position;

    public bool HasId => Id.Length > 0;

    /// <summary>Whether an ordinary change can leave nothing by which to recognize the element.</summary>
    public bool IsAnonymous => Labels.Count == 0 || Values.Count == 1;

    public static string Join(IEnumerable<string> values) => string.Join(',', values.Order(StringComparer.Ordinal));

    public bool HasOtherId(ElementProfile other) => HasId && other.HasId && Id != other.Id;

    public int CountShared(ElementProfile other) => Values.Count(other.Values.Contains);

    /// <summary>Counts the shared labels, which weigh more, and all shared values.</summary>
    public (int Labels, int Values) Resemblance(ElementProfile other) =>
        (Labels.Count(other.Values.Contains), CountShared(other));

    private void Collect(ModelNode node, int parentPath, Dictionary<(int, string), int> paths, bool isInArray = false)
    {
        paths.TryAdd((parentPath, node.Name), paths.Count);
        var path = paths[(parentPath, node.Name)];
        isInArray |= node.IsElement;
        var isReference = !isInArray && IsReference(node.Name);

        if (node.IsContainer && !isReference)
        {
            foreach (var child in node.Children) Collect(child, path, paths, isInArray);
        }
        else if (node.Kind != JsonValueKind.Null)
        {
            var value = $"{path}:{node.Text}";
            Values.Add(value);
            if (IsBlank(node.Text) || node.Kind is JsonValueKind.True or JsonValueKind.False) return;

            Significant.Add(value);
            if (isReference || (!isInArray && node.Kind == JsonValueKind.String)) Labels.Add(value);
        }
    }

    private static bool IsReference(string name) =>
        name is "id" or [.., 'I', 'd'] or [.., >= 'a' and <= 'z', 'I', 'D'] or [.., '_', 'i', 'd'];

    /// <summary>A program leaves these values in a member that it has not set, so they identify nothing.</summary>
    private static bool IsBlank(string json) =>
        json is "null" or "0" or "\"\"" or "\"00000000-0000-0000-0000-000000000000\"";
}
