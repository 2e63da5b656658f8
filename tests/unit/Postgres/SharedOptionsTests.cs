using Patroni.Raft.Postgres.Backups;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>The options that pgBackRest gets for each command.</summary>
public sealed class SharedOptionsTests
{
    private const string Parallel = SharedOptions.ParallelMark;

    [Theory]
    [InlineData("", "archive-push", "archive-async", null)]
    [InlineData("", "backup", "process-max", null)]
    [InlineData(Parallel, "archive-push", "archive-async", "y")]
    [InlineData(Parallel, "archive-get", "archive-async", null)]
    [InlineData(Parallel, "backup", "archive-timeout", "600")]
    [InlineData(Parallel + "archive-async=n\n", "archive-push", "archive-async", "n")]
    [InlineData(Parallel + "process-max=1\n[global:backup]\nprocess-max=8\n", "restore", "process-max", "1")]
    [InlineData(Parallel + "process-max=1\n[global:backup]\nprocess-max=8\n", "backup", "process-max", "8")]
    [InlineData("repo1-cipher-pass=a=b #c\n", "backup", "repo1-cipher-pass", "a=b #c")]
    public void Defaults_yield_to_the_operator_and_leave_older_files_alone(string file, string command, string name, string? value) =>
        Assert.Equal(value, new SharedOptions(new SharedOptions(file).Render()).Get(name, command));
}
