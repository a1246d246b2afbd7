using System.Collections;
using System.Collections.ObjectModel;
using System.Numerics;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace KvStore.Client.Tests;

/// <summary>A typed value comes back whole, or its write is refused with the name of the member.</summary>
public sealed partial class LosslessValueTests
{
    public static TheoryData<string> Serializers => ["default", "generated", "options"];

    [Theory]
    [MemberData(nameof(Serializers))]
    public void Fields_private_setters_and_members_without_a_setter_come_back(string kind)
    {
        var serializer = SerializerOf(kind);
        var amount = Random.Shared.Next(1, 1000);
        var wallet = new Wallet { Field = amount, Coins = { amount } }.Deposit(amount);

        var read = serializer.Deserialize<List<Wallet>>(serializer.Serialize(new List<Wallet> { wallet }))!.Single();

        Assert.Equal((amount, amount, wallet.Id, wallet.Serial), (read.Field, read.Balance, read.Id, read.Serial));
        Assert.Equal([1, amount], read.Coins);
    }

    [Theory]
    [MemberData(nameof(Serializers))]
    public void A_member_that_a_read_would_not_restore_is_refused(string kind)
    {
        var serializer = SerializerOf(kind);

        serializer.Serialize(new Cart());
        AssertRefused(serializer, new Cart().Add("pen"), "Cart.Items");
        AssertRefused(serializer, new Shelf { Books = new(["a"]) }, "Shelf.Books");
        AssertRefused(serializer, new Editor(new Stack<int>([1, 2])), "Editor.Undo");
        AssertRefused(serializer, new Page { Total = 100 }, "Page.Total");
        AssertRefused(serializer, BigInteger.One, "BigInteger.");
    }

    [Theory]
    [MemberData(nameof(Serializers))]
    public void An_object_of_an_undeclared_derived_type_is_refused(string kind)
    {
        var serializer = SerializerOf(kind);

        AssertRefused<Animal>(serializer, new Dog(100), "'Tricks'");
        AssertRefused(serializer, new Home([new Animal(), new Dog(100)]), "$.Pets");
        AssertRefused(serializer, new Home([new Cat()]), "Cat");
        Assert.Equal(new Circle(100), serializer.Deserialize<Shape>(serializer.Serialize<Shape>(new Circle(100))));
        Assert.Equal(new Dog(100), serializer.Deserialize<Dog>(serializer.Serialize(new Dog(100))));
    }

    [Theory]
    [MemberData(nameof(Serializers))]
    public void A_number_that_JSON_lacks_is_refused_with_its_path(string kind)
    {
        AssertRefused(SerializerOf(kind), new Gauge(double.NaN, []), "$.Ratio");
        AssertRefused(SerializerOf(kind), new Gauge(1, [float.NegativeInfinity]), "$.Samples");
    }

    [Theory]
    [MemberData(nameof(Serializers))]
    public void A_value_without_hidden_state_is_written_only_once(string kind)
    {
        SerializerOf(kind).Serialize(new Counted { Names = ["a"] });

        Assert.Equal(1, Counted.TakeWrites());
    }

    [Fact]
    public void A_context_that_was_generated_only_for_serialization_still_writes() => Assert.Equal(
        """{"Text":"a"}""", new KvJsonSerializer(OutboundJson.Default).Serialize(new Note { Text = "a" }).ToString());

    [Fact]
    public void A_collection_that_counts_its_own_elements_is_not_refused() =>
        Assert.Equal("[1]", KvJsonSerializer.Default.Serialize(new Ring()).ToString());

    [Fact]
    public void A_member_of_the_type_object_keeps_the_fields_of_its_content() => Assert.Equal(
        """{"at":{"x":1,"y":2}}""",
        KvJsonSerializer.Default.Serialize(new Dictionary<string, object> { ["at"] = new Vector2(1, 2) }).ToString());

    [Fact]
    public void Computed_and_ignored_members_are_not_refused()
    {
        var json = KvJsonSerializer.Default.Serialize(new Report(["b", "a"]) { Secret = "s" });

        Assert.Equal(["a", "b"], KvJsonSerializer.Default.Deserialize<Report>(json)!.Sorted);
        Assert.DoesNotContain("secret", json.ToString());
    }

    [Fact]
    public void Values_of_release_0_9_0_are_read()
    {
        var serializer = KvJsonSerializer.Default;

        Assert.Equal(100, serializer.Deserialize<Wallet>("""{"balance":100,"coins":[1]}""")!.Balance);
        Assert.Equal(["a"], serializer.Deserialize<Report>("""{"names":["a"],"sorted":["a"]}""")!.Sorted);
        Assert.Equal("ann", serializer.Deserialize<Colliding>("""{"name":"ann"}""")!.Name);
        AssertRefused(serializer, new Colliding(), "name");
    }

    private static KvJsonSerializer SerializerOf(string kind) => kind switch
    {
        "generated" => new(LosslessJson.Default),
        "options" => new(new JsonSerializerOptions()),
        _ => KvJsonSerializer.Default,
    };

    private static void AssertRefused<T>(KvJsonSerializer serializer, T value, string member) => Assert.Contains(member,
        Assert.Throws<NotSupportedException>(() => serializer.Serialize(value)).Message,
        StringComparison.OrdinalIgnoreCase);

    internal abstract class Entity
    {
        public Guid Id { get; } = Guid.NewGuid();

        public int Balance { get; private set; }

        protected void Add(int amount) => Balance += amount;
    }

    internal sealed class Wallet : Entity
    {
        public readonly long Serial = Random.Shared.NextInt64();
        public int Field;

        public List<int> Coins { get; } = [1];

        public Wallet Deposit(int amount)
        {
            Add(amount);
            return this;
        }
    }

    internal sealed class Cart
    {
        private readonly List<string> _items = [];

        public IReadOnlyList<string> Items => _items;

        public Cart Add(string item)
        {
            _items.Add(item);
            return this;
        }
    }

    internal sealed class Shelf
    {
        public ReadOnlyCollection<string>? Books;

        public int Floor { get; set; }
    }

    internal sealed class Page : List<int>
    {
        public int Total { get; set; }
    }

    internal sealed record Editor(Stack<int> Undo);

    internal sealed record Gauge(double Ratio, float[] Samples);

    internal sealed class Counted : Entity, IJsonOnSerializing
    {
        private static int _writes;

        public List<string> Names { get; set; } = [];

        public int Size => Names.Count;

        public static int TakeWrites() => Interlocked.Exchange(ref _writes, 0);

        public void OnSerializing() => Interlocked.Increment(ref _writes);
    }

    public class Note
    {
        public string? Text { get; set; }
    }

    internal record Animal;

    internal sealed record Dog(int Tricks) : Animal;

    internal sealed record Cat : Animal;

    internal sealed record Home(List<Animal> Pets);

    [JsonDerivedType(typeof(Circle), "circle")]
    internal abstract record Shape;

    internal sealed record Circle(int Radius) : Shape;

    private sealed record Report(string[] Names)
    {
        [JsonIgnore]
        public string? Secret;

        /// <summary>System.Text.Json cannot read this type.</summary>
        public ReadOnlyCollection<string> Sorted { get; } = new([.. Names.Order(StringComparer.Ordinal)]);

        public string Nonce => $"{Names.Length}-{Guid.NewGuid()}";

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenReading)]
        public bool IsHidden => Secret is not null;
    }

    private sealed class Ring : IEnumerable<int>
    {
        public int Count { get; private set; } = 1;

        public IEnumerator<int> GetEnumerator() => Enumerable.Range(1, Count).GetEnumerator();

        IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
    }

    private sealed class Colliding
    {
        public string name = "";

        public string Name { get => name; set => name = value; }
    }

    [JsonSourceGenerationOptions(JsonSerializerDefaults.Web)]
    [JsonSerializable(typeof(List<Wallet>))]
    [JsonSerializable(typeof(Cart))]
    [JsonSerializable(typeof(Shelf))]
    [JsonSerializable(typeof(Page))]
    [JsonSerializable(typeof(Editor))]
    [JsonSerializable(typeof(BigInteger))]
    [JsonSerializable(typeof(Home))]
    [JsonSerializable(typeof(Dog))]
    [JsonSerializable(typeof(Shape))]
    [JsonSerializable(typeof(Gauge))]
    [JsonSerializable(typeof(Counted))]
    private sealed partial class LosslessJson : JsonSerializerContext;

    [JsonSourceGenerationOptions(GenerationMode = JsonSourceGenerationMode.Serialization)]
    [JsonSerializable(typeof(Note))]
    private sealed partial class OutboundJson : JsonSerializerContext;
}
