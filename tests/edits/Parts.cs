using System.Collections.Immutable;
using System.Text.Json;

namespace KvStore.Edits;

internal sealed record Request(JsonElement Stored, bool IsMutable, Plan Plan);

internal sealed record Plan(int? Reuse, FrozenPart Fields, Plan[] Parts);

internal sealed record FrozenPart(string? Id, int? Line, string? Item, string? Status, int? Count,
    ImmutableArray<FrozenPart> Parts)
{
    public FrozenPart Follow(Plan plan) => Build(plan, [.. Walk()]);

    private static FrozenPart Build(Plan plan, FrozenPart[] originals) => plan.Reuse is { } position
        ? originals[position]
        : plan.Fields with { Parts = [.. plan.Parts.Select(child => Build(child, originals))] };

    private IEnumerable<FrozenPart> Walk() => Parts.SelectMany(part => part.Walk()).Prepend(this);
}

internal sealed class MutablePart
{
    public string? Id { get; set; }

    public int? Line { get; set; }

    public string? Item { get; set; }

    public string? Status { get; set; }

    public int? Count { get; set; }

    public List<MutablePart> Parts { get; set; } = [];

    public MutablePart Follow(Plan plan) => Build(plan, [.. Walk()]);

    private static MutablePart Build(Plan plan, MutablePart[] originals)
    {
        var part = plan.Reuse is { } position ? originals[position] : new MutablePart();
        (part.Id, part.Line, part.Item, part.Status, part.Count, _) = plan.Fields;
        part.Parts = [.. plan.Parts.Select(child => Build(child, originals))];
        return part;
    }

    private IEnumerable<MutablePart> Walk() => Parts.SelectMany(part => part.Walk()).Prepend(this);
}
