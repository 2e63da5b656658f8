using Patroni.Raft.Agent.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Agent;

/// <summary>Which changes of <c>bootstrap.dcs</c> are reported.</summary>
public sealed class BootstrapEditTrackerTests
{
    private const string First = """{"ttl":30,"postgresql":{"parameters":{"work_mem":"4MB"}}}""";
    private const string Edited = """{"ttl":30,"postgresql":{"parameters":{"work_mem":"4MB","max_connections":200}}}""";
    private readonly BootstrapEditTracker tracker = new();

    [Fact]
    public void Edit_is_named_without_its_value_until_the_dynamic_configuration_has_it()
    {
        Assert.Null(tracker.Observe(First, """{"ttl":20}"""));
        string message = tracker.Observe(Edited, """{"ttl":20}""")!.Message;
        Assert.Contains("of postgresql.parameters.max_connections in", message, StringComparison.Ordinal);
        Assert.DoesNotContain("200", message, StringComparison.Ordinal);

        Assert.Null(tracker.Observe(Edited, """{"postgresql":{"parameters":{"max_connections":"200"}}}"""));
        Assert.Null(tracker.Observe(Edited, """{"postgresql":{"parameters":{"max_connections":300}}}"""));
    }

    [Fact]
    public void Undone_edit_and_removed_section_are_no_problem()
    {
        Assert.Null(tracker.Observe(First, First));
        Assert.NotNull(tracker.Observe(Edited, First));
        Assert.Null(tracker.Observe(First, First));
        Assert.Null(tracker.Observe("{}", First));
    }

    [Fact]
    public void Edit_before_the_bootstrap_is_no_problem()
    {
        Assert.Null(tracker.Observe(First, null));
        Assert.Null(tracker.Observe(Edited, null));
        Assert.Null(tracker.Observe(Edited, First));
    }
}
