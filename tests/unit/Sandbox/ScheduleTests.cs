using Patroni.Raft.Cli.Sandbox.Faults;
using Xunit;

namespace Patroni.Raft.UnitTests.Sandbox;

public sealed class ScheduleTests
{
    private static readonly FaultKind[] All = Fault.DefaultKinds(hasSites: false);

    private static IReadOnlyList<Fault> Generate(long seed, int count, params FaultKind[] kinds) =>
        Schedule.Generate(seed, count, kinds is [] ? All : kinds, TimeSpan.FromSeconds(10));

    // Users keep seeds in their CI scripts.
    [Fact]
    public void A_seed_keeps_its_schedule() =>
        Assert.Equal("partition:2.4,agent-crash:0.7:4.6,host-crash:2.3", Schedule.Format(Schedule.Generate(1, 3, All, TimeSpan.FromSeconds(5))));

    [Fact]
    public void Added_faults_keep_their_order_and_the_other_faults_of_the_seed() => Assert.All(Enumerable.Range(0, 200), static seed =>
    {
        FaultKind[] added = [FaultKind.Blackhole, FaultKind.LostAck, FaultKind.LostAck];
        IReadOnlyList<Fault> faults = Schedule.Generate(seed, seed % 5, All, TimeSpan.FromSeconds(10), added);
        Assert.Equal(Generate(seed, seed % 5), faults.Where(static fault => !fault.NeedsClientRelay));
        Assert.Equal(added, faults.Select(static fault => fault.Kind).Where(added.Contains));
        Assert.Equal(faults, Schedule.Parse(Schedule.Format(faults)));
    });

    [Fact]
    public void Seeds_cover_every_fault_with_and_without_a_duration()
    {
        Fault[] faults = [.. Enumerable.Range(0, 100).SelectMany(static seed => Generate(seed, 3))];
        Assert.Equal(All, faults.Where(static fault => fault.Duration is null).Select(static fault => fault.Kind).Distinct().Order());
        Assert.Equal(All.Where(Fault.Lasts), faults.Where(static fault => fault.Duration is not null).Select(static fault => fault.Kind).Distinct().Order());
    }

    [Fact]
    public void Only_the_allowed_faults_are_drawn_whatever_their_order()
    {
        IReadOnlyList<Fault> faults = Generate(7, 50, FaultKind.Partition, FaultKind.Freeze);
        Assert.Equal([FaultKind.Freeze, FaultKind.Partition], faults.Select(static fault => fault.Kind).Distinct().Order());
        Assert.Equal(faults, Generate(7, 50, FaultKind.Freeze, FaultKind.Partition, FaultKind.Freeze));
    }

    [Fact]
    public void Printed_schedules_parse_to_the_same_faults() => Assert.All(Enumerable.Range(0, 500),
        static seed => Assert.Equal(Generate(seed, seed % 9), Schedule.Parse(Schedule.Format(Generate(seed, seed % 9)))));

    [Fact]
    public async Task Shrinking_finds_exactly_the_faults_that_a_failure_needs()
    {
        for (int seed = 0; seed < 500; seed++)
        {
            var random = new Random(seed);
            Fault[] faults = [.. Generate(seed, seed % 12).Select(static (fault, index) => fault with { Delay = index })];
            Fault[] needed = [.. faults.Where(_ => random.Next(4) == 0)];
            Assert.Equal(needed, await Schedule.ShrinkAsync(faults, candidate => Task.FromResult(needed.All(candidate.Contains))));
        }
    }

    [Fact]
    public async Task For_any_failure_the_result_fails_is_minimal_and_no_schedule_is_tried_twice()
    {
        for (int seed = 0; seed < 500; seed++)
        {
            var random = new Random(seed);
            IReadOnlyList<Fault> faults = Generate(seed, 1 + seed % 10);
            Dictionary<string, bool> outcomes = new() { [Schedule.Format(faults)] = true };
            IReadOnlyList<Fault> result = await Schedule.ShrinkAsync(faults, candidate =>
            {
                outcomes.Add(Schedule.Format(candidate), random.Next(4) == 0);
                return Task.FromResult(outcomes[Schedule.Format(candidate)]);
            });
            Assert.True(outcomes[Schedule.Format(result)]);
            Assert.All(Enumerable.Range(0, result.Count), removed => Assert.False(outcomes[Schedule.Format([.. result.Where((_, i) => i != removed)])]));
        }
    }
}
