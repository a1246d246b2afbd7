namespace KvStore.Jepsen.Apis.Bodies;

/// <summary>A route or method that takes a body.</summary>
/// <param name="BytesMax">The size of the largest body that the API reads.</param>
/// <param name="Fields">The fields of the body. Fields that can hold many items come first.</param>
/// <param name="ShapesOf">Returns the bodies that are the most expensive to parse, with their bulk in a field.</param>
internal sealed record BodyRoute(string Name, int BytesMax, IReadOnlyList<string> Fields,
    Func<string, IEnumerable<BodyShape>> ShapesOf, Func<byte[], Task> SendAsync);
