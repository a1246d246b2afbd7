using System.Text.Json.Serialization;
using KvStore.Client;
using KvStore.Collections;

namespace KvStore.Testing.Tests;

/// <summary>The record type that the tests of server-side indexes store.</summary>
public sealed record Issue(int Id, [property: JsonPropertyName("short/name")] string? Slug = null)
{
    public enum Stage { Open, Closed }

    public static KvIndex<Issue> BySlug { get; } = KvIndex.Unique<Issue>("slug", i => i.Slug!.ToLowerInvariant());

    public static KvIndex<Issue> ByLabel { get; } = KvIndex.On<Issue>("label", i => i.Labels, i => i.Id);

    public IReadOnlyList<string> Labels { get; init; } = [];

    [JsonConverter(typeof(JsonStringEnumConverter))]
    public Stage? Status { get; init; }

    public Stage Previous { get; init; }

    public Details? More { get; init; }

    public Estimate? Effort { get; init; }

    public string Path => $"/issues/{Id}";

    [JsonIgnore]
    public string Title => $"#{Id}";

    public static KvCollection<Issue> Collection(IKvOperations keys, params KvIndex<Issue>[] indexes) =>
        new(keys, "issues", issue => [issue.Id], indexes);

    public sealed record Details(Guid Owner, DateTime Opened, DateOnly Due, decimal Cost, bool IsUrgent);

    public readonly record struct Estimate(float Hours);
}
