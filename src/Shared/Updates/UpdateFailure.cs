namespace KvStore.Shared.Updates;

/// <summary>
/// The reasons for which an atomic update is refused. The numbers are those of <c>kvstore.v1.ErrorReason</c>. They are
/// stored and hashed, so they must never change.
/// </summary>
internal enum UpdateFailure
{
    KeyNotFound = 7,
    AlreadyExists = 8,
    NotAnInteger = 40,
    Overflow = 41,
    OutOfBounds = 42,
    NotJson = 43,
    InvalidPatch = 44,
    PatchTestFailed = 45,
    PatchPathNotFound = 46,
    JsonTooLarge = 47,
    JsonTooDeep = 48,
    TooManyPatchOperations = 49,
    UpdatesTooLarge = 50,
}
