using KvStore.Shared.Updates;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.StateMachine.Updates;

/// <summary>
/// Pins the exact results of atomic updates. Replicas of all releases must compute the same results, so the expected
/// values must never change.
/// </summary>
public sealed class UpdateGoldenTests
{
    [Theory]
    [InlineData(null, 5, "5")]
    [InlineData("007", -7, "0")]
    [InlineData("007", 0, "007")]
    [InlineData("9", 1, "10")]
    [InlineData("9", 2, "!OutOfBounds 9")]
    [InlineData("-3", 2, "!OutOfBounds -3")]
    [InlineData(null, -1, "!OutOfBounds 0")]
    [InlineData("9223372036854775807", 1, "!Overflow 0")]
    [InlineData("9223372036854775808", -1, "!NotAnInteger 0")]
    [InlineData("+1", 1, "!NotAnInteger 0")]
    [InlineData("1 ", 1, "!NotAnInteger 0")]
    [InlineData("", 1, "!NotAnInteger 0")]
    public void Increment_from_0_to_10(string? stored, long delta, string expected) =>
        Assert.Equal(expected, Update.Add(delta, 0, 10).ApplyTo(stored));

    [Theory]
    [InlineData(null, "10", "10", "2", "a 1")]
    [InlineData("9", "9", "10", "11", "!NotAnInteger 0")]
    [InlineData("011", "10", "011", "13", "!NotAnInteger 0")]
    [InlineData("-1", "-1", "10", "!OutOfBounds -1", "!NotAnInteger 0")]
    [InlineData("a 4", "!NotAnInteger 0", "!NotAnInteger 0", "!NotAnInteger 0", "a 5")]
    public void Other_integer_updates(string? stored, string minimum, string maximum, string counter, string labelled)
    {
        Assert.Equal(minimum, new AtomicUpdate { KeepMinimum = 10 }.ApplyTo(stored));
        Assert.Equal(maximum, new AtomicUpdate { KeepMaximum = 10 }.ApplyTo(stored));
        Assert.Equal(counter, Update.Numbered("p", "x", "y").ApplyTo(stored));
        Assert.Equal(labelled,
            new AtomicUpdate { Increment = new() { Delta = 1, Label = Bytes("a ") } }.ApplyTo(stored));
    }

    /// <summary>For readability, the test cases write JSON with single quotes in place of double quotes.</summary>
    [Theory]
    [InlineData(@" { 'z' : 1.10e+400, '\u0061' : 1 , 'é':'\/' } ", "{'op':'replace','path':'/a','value': [ 2 ] }",
        @" { 'z' : 1.10e+400, '\u0061' : [ 2 ] , 'é':'\/' } ")]
    [InlineData("{ 'a':1 }", @"{'op':'add','path':'/~01~1\n\u00e9\\\ud800😀','value':2}",
        @"{ 'a':1,'~1/\u000aé\\\ud800😀':2 }")]
    [InlineData("{ }", "{'op':'add','path':'/','value':null}", "{'':null }")]
    [InlineData("[1, 2]", "{'op':'add','path':'/1','value':9}", "[1, 9,2]")]
    [InlineData("[1 ]", "{'op':'add','path':'/-','value':8},{'op':'add','path':'/2','value':9}", "[1,8,9 ]")]
    [InlineData(" 1 ", "{'op':'add','path':'','value':{}}", " {} ")]
    [InlineData("[ 1, 2,  3 ]", "{'op':'remove','path':'/1'}", "[ 1, 3 ]")]
    [InlineData("[ 1, 2 ]", "{'op':'remove','path':'/1'},{'op':'remove','path':'/0'}", "[  ]")]
    [InlineData("{'a':[ 1 ], 'b':2}", "{'op':'move','from':'/a','path':'/c'}", "{'b':2,'c':[ 1 ]}")]
    [InlineData("{'a':1, 'b':2}", "{'op':'move','from':'/a','path':'/a'}", "{'a':1, 'b':2}")]
    [InlineData("{'a':1}", "{'op':'copy','from':'','path':'/a','other':0}", "{'a':{'a':1}}")]
    [InlineData("{'a':[100,-0],'b':'x'}", @"{'op':'test','path':'','value':{'b':'\u0078','a':[0.10E3,0]}}",
        "{'a':[100,-0],'b':'x'}")]
    [InlineData("12345678901234567890123", "{'op':'test','path':'','value':12345678901234567890124}",
        "!PatchTestFailed 0")]
    [InlineData("1e9999999999", "{'op':'test','path':'','value':10e9999999998}", "!PatchTestFailed 0")]
    [InlineData("[1]", "{'op':'remove','path':'/0'},{'op':'remove','path':'/0'}", "!PatchPathNotFound 1")]
    [InlineData("[1]", "{'op':'remove','path':'/00'}", "!PatchPathNotFound 0")]
    [InlineData("[1]", "{'op':'replace','path':'/-','value':1}", "!PatchPathNotFound 0")]
    [InlineData("[1]", "{'op':'add','path':'/2','value':1}", "!PatchPathNotFound 0")]
    [InlineData("[1]", "{'op':'remove','path':''}", "!InvalidPatch 1")]
    [InlineData("[1]", "{'op':'remove','path':'0'}", "!InvalidPatch 1")]
    [InlineData("[1]", "{'op':'remove','path':'/~'}", "!InvalidPatch 1")]
    [InlineData("[1]", "{'op':'add','path':'/0'}", "!InvalidPatch 1")]
    [InlineData("[1]", "{'op':'Remove','path':'/0'}", "!InvalidPatch 1")]
    [InlineData("[[]]", "{'op':'move','from':'/0','path':'/0/0'}", "!InvalidPatch 1")]
    [InlineData(@"{'a':1,'\u0061':2}", "", "!NotJson 15")]
    [InlineData("[1,]", "", "!NotJson 3")]
    [InlineData("", "", "!NotJson 0")]
    [InlineData(null, "", "!KeyNotFound 0")]
    public void Json_patch(string? stored, string operations, string expected) =>
        Assert.Equal(Json(expected), Update.Patch(Json($"[{operations}]")!).ApplyTo(Json(stored)));

    [Theory]
    [InlineData(@" { 'z' : 1.0, '\u0061' : 1 ,  'b':2 } ", "{'c' : [ null ], 'a':{'x':null,'y':1E2}}",
        @" { 'z' : 1.0, '\u0061' : {'y':1E2} ,  'b':2,'c' : [ null ] } ")]
    [InlineData("{ 'a':1, 'b':2,  'c':3 }", "{'b':null,'d':null}", "{ 'a':1, 'c':3 }")]
    [InlineData("{ 'a':1, 'b':2 }", "{'b':null,'a':null,'c':1}", "{ 'c':1 }")]
    [InlineData("{'a':{'b':1, 'c':2}}", "{'a':{'c':null}}", "{'a':{'b':1}}")]
    [InlineData("[1]", "{'a':1}", "{'a':1}")]
    [InlineData("{'a':1}", " null ", "null")]
    [InlineData(null, "{ 'a':1, 'b':2 }", "{'a':1,'b':2}")]
    [InlineData("text", "{}", "!NotJson 0")]
    [InlineData("{}", "{'a'}", "!InvalidPatch 4")]
    public void Json_merge_patch(string? stored, string patch, string expected) =>
        Assert.Equal(Json(expected), Update.Merge(Json(patch)!).ApplyTo(Json(stored)));

    [Fact]
    public void Invalid_UTF8_is_not_JSON() => Assert.Equal(UpdateFailure.NotJson, Assert.Throws<UpdateRefusedException>(
        () => new UpdateEvaluator().Apply(Update.Merge("{}"), exists: true, new byte[] { 0x22, 0xC0, 0x80, 0x22 }))
        .Failure);

    [Fact]
    public void Each_limit_is_exact()
    {
        static string Nested(int depth) => new string('[', depth) + new string(']', depth);
        static string Repeat(string operation, int count) =>
            Json($"[{string.Join(',', Enumerable.Repeat(operation, count))}]")!;
        const string keep = "{'op':'move','from':'','path':''}", doubling = "{'op':'copy','from':'','path':'/-'}";
        var largest = "[]".PadRight(1 << 20);

        Assert.Equal(Nested(64), Update.Merge(Nested(64)).ApplyTo(Nested(64)));
        Assert.Equal("!JsonTooDeep 0", Update.Merge(Nested(100_000)).ApplyTo("1"));
        Assert.Equal("!JsonTooDeep 0", Update.Patch(Repeat(doubling, 1)).ApplyTo(Nested(64)));
        Assert.Equal("1", Update.Patch(Repeat(keep, 1000)).ApplyTo("1"));
        Assert.Equal("!TooManyPatchOperations 1001", Update.Patch(Repeat(keep, 1001)).ApplyTo("1"));
        Assert.Equal(largest, Update.Patch(Repeat(keep, 15)).ApplyTo(largest));
        Assert.Equal("!UpdatesTooLarge 0", Update.Patch(Repeat(keep, 16)).ApplyTo(largest));
        Assert.Equal("!JsonTooLarge 1048577", Update.Merge("1").ApplyTo(largest + " "));
        Assert.Equal("!JsonTooLarge 1048577", Update.Merge("[1]").ApplyTo(largest));
        Assert.Equal("!JsonTooLarge 1310719", Update.Patch(Repeat(doubling, 60)).ApplyTo("[10]"));
    }

    private static string? Json(string? text) => text?.Replace('\'', '"');
}
