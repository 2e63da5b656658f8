using System.Net;
using System.Reflection;
using DotNext.Net.Cluster.Consensus.Raft.Extensions;
using Patroni.Raft.Raft.Node;
using Xunit;

namespace Patroni.Raft.UnitTests.Raft;

/// <summary>A leader whose disk hangs gives up leadership, and may lose it while it does.</summary>
public sealed class StepDownTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Who_leads_no_more_does_not_have_the_next_leader_resign(bool leadsAtFirst)
    {
        var library = DispatchProxy.Create<IStandbyModeSupport, LibraryDouble>();
        var state = (LibraryDouble)(object)library;
        if (!leadsAtFirst)
        {
            state.LoseLeadership();
        }

        var leaving = new Run(library).StepDownAsync(CancellationToken.None);
        state.LoseLeadership();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => leaving);
        Assert.False(state.HasAskedAnother);
    }

    private sealed class Run(IStandbyModeSupport cluster) : ConsensusRun(cluster, null!, votesOnly: false)
    {
        public override Task<bool> AddMemberAsync(EndPoint address, CancellationToken cancellation) => throw new NotSupportedException();

        public override Task<bool> RemoveMemberAsync(EndPoint address, CancellationToken cancellation) => throw new NotSupportedException();

        public override EndPoint AddressOf(EndPoint member) => member;

        protected override Task StartCoreAsync(CancellationToken cancellation) => throw new NotSupportedException();

        protected override Task StopCoreAsync(CancellationToken cancellation) => throw new NotSupportedException();

        protected override ValueTask DisposeCoreAsync() => throw new NotSupportedException();
    }
}

/// <summary>The library as a node sees it whose change of state has to wait, and which asks the leader that it knows when it does not lead itself.</summary>
public class LibraryDouble : DispatchProxy
{
    private readonly CancellationTokenSource leading = new();
    private readonly TaskCompletionSource lost = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public bool HasAskedAnother { get; private set; }

    public void LoseLeadership()
    {
        leading.Cancel();
        lost.TrySetResult();
    }

    protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
    {
        return targetMethod!.Name switch
        {
            "get_LeadershipToken" => leading.Token,
            "ResignAsync" => ResignAsync((CancellationToken)args![0]!),
            _ => throw new NotSupportedException(targetMethod.Name),
        };
    }

    private async ValueTask<bool> ResignAsync(CancellationToken cancellation)
    {
        await lost.Task;
        cancellation.ThrowIfCancellationRequested();
        HasAskedAnother = true;
        return true;
    }
}
