using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Transactions;

/// <summary>An interval that a transaction will delete as a whole.</summary>
/// <param name="Keys">The interval.</param>
/// <param name="Count">The number of keys that exist in it.</param>
/// <param name="Position">The number of single writes that were staged before it.</param>
internal readonly record struct StagedInterval(KeyBounds Keys, int Count, int Position);
