using KvStore.Node;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Server.Issuers;

/// <summary>The result of verifying a token, which is either the token or a refusal.</summary>
/// <param name="Issuer">The trusted issuer that the token names, or null if verification did not get that far.</param>
internal readonly record struct Verification(VerifiedToken? Token, NodeError? Refusal, IssuerRecord? Issuer = null);
