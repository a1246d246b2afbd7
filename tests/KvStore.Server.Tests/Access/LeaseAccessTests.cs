using System.Text;
using Grpc.Core;
using KvStore.Node;
using KvStore.Server.Access;
using KvStore.Server.Guards;
using KvStore.Server.Requests;
using KvStore.StateMachine.Leases;
using KvStore.Storage.Engine;

namespace KvStore.Server.Tests.Access;

public sealed class LeaseAccessTests
{
    [Fact]
    public void Every_key_of_a_lease_must_lie_in_an_interval()
    {
        KeyBounds[] intervals = [new(Key('b'), Key('d')), new(Key('e'), Key('f')), new(Key('g'), default)];
        for (var subset = 0; subset < 256; subset++)
        {
            var keys = "abcdefgh".Where((_, index) => ((subset >> index) & 1) == 1).ToList();
            var lease = new Lease(new LeaseId(1), timeToLive: 1, isOwn: true);
            foreach (var key in keys) lease.Attach(new AttachedKey(default, Key(key)));

            Assert.Equal(!keys.Except("bcegh").Any(), lease.HasKeysOnlyIn(intervals));
            Assert.Equal(!keys.Except("bce").Any(), lease.HasKeysOnlyIn(intervals[..2]));
        }

        static byte[] Key(char letter) => Encoding.ASCII.GetBytes([letter]);
    }

    [Fact]
    public async Task A_refusal_by_the_group_of_a_lease_is_not_reported_as_an_outage()
    {
        Assert.Equal(NodeErrorCode.TokenExpired, await CodeOfAsync(Errors.ToRpc(Authorizer.InvalidToken)));
        Assert.Equal(NodeErrorCode.Unavailable, await CodeOfAsync(new(new Status(StatusCode.Internal, "reset"))));

        static async Task<NodeErrorCode> CodeOfAsync(RpcException failure) => (await Assert.ThrowsAsync<NodeException>(
            () => LeaseAccess.AskGroupAsync(Task.FromException<bool>(failure)))).Error.Code;
    }
}
