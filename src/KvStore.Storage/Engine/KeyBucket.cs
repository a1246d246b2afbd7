namespace KvStore.Storage.Engine;

/// <summary>
/// One bucket of a range's size histogram. The buckets of a range are in key order and do not overlap.
/// </summary>
/// <param name="First">The lowest sampled key.</param>
/// <param name="Last">The highest sampled key.</param>
/// <param name="Bytes">The estimated size of the keys and values from the first key up to the next bucket.</param>
public readonly record struct KeyBucket(byte[] First, byte[] Last, long Bytes);
