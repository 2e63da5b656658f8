using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>The user's commands: whether they can be started, and that no shell starts them.</summary>
public sealed class ExecutableTests : IDisposable
{
    private const UnixFileMode Own = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    private readonly string directory = Directory.CreateTempSubdirectory("patroni-raft-scripts-").FullName;

    public void Dispose() => Directory.Delete(directory, recursive: true);

    [Theory]
    [InlineData("#!/bin/sh\nexit 0\n", null)]
    [InlineData("#! /usr/bin/env sh\n", null)]
    [InlineData("#!/usr/bin/env -S sh -e\n", null)]
    [InlineData("#!/bin/sh -e\r\nexit 0\r\n", "Windows line endings")]
    [InlineData("#!/nowhere/python3 -u\n", "/nowhere/python3 does not exist")]
    [InlineData("#!/usr/bin/env no-such-python\n", "no-such-python, which was not found in PATH")]
    [InlineData("exit 0\n", "such as #!/bin/sh")]
    [InlineData("", "such as #!/bin/sh")]
    [InlineData("\u007fELF\0\0", null)]
    public void A_script_needs_somebody_who_reads_it(string text, string? problem)
    {
        string file = Write(text, Own | UnixFileMode.UserExecute);
        Check(problem, Executable.WhyNotStarted($"{file} --now 'and then'"));
    }

    [Fact]
    public void A_program_must_exist_and_be_executable()
    {
        Check("is not executable", Executable.WhyNotStarted(Write("#!/bin/sh\n", Own)));
        Check("does not exist", Executable.WhyNotStarted($"{directory}/none"));
        Check("is a directory", Executable.WhyNotStarted(directory));
        Check("sh -c", Executable.WhyNotStarted("no-such-program && true"));
        Check("unclosed quote", Executable.WhyNotStarted("sh -c 'exit"));
        Check(null, Executable.WhyNotStarted("sh -c 'no-such-program'"));
    }

    /// <summary>As in Patroni; what a shell would take for its own are arguments.</summary>
    [Fact]
    public async Task A_hook_is_started_without_a_shell()
    {
        string mark = Path.Combine(directory, "mark");
        Assert.Null(await Run("test a = a"));
        Assert.Null(await Run($"echo a & touch {mark}; exit 1"));
        Assert.False(File.Exists(mark));
        Assert.Contains("exit code 7", await Run($"sh -c 'touch {mark}; exit 7'"));
        Assert.True(File.Exists(mark));
        Assert.Contains("could not be run", await Run($"{directory}/none"));
    }

    [Fact]
    public async Task A_hook_that_does_not_end_is_killed() =>
        Assert.Contains("did not finish", await HookCommand.RunAsync("sleep 300", TimeSpan.FromMilliseconds(100), CancellationToken.None));

    [Theory]
    [InlineData(ProcessTable.ENOSYS, "Linux 5.4")]
    [InlineData(Libc.EPERM, "seccomp")]
    [InlineData(Libc.ESRCH, null)]
    public void A_missing_system_call_names_the_remedy(int error, string? problem) => Check(problem, KernelSupport.Describe("pidfd_open", error));

    private static Task<string?> Run(string command) => HookCommand.RunAsync(command, TimeSpan.FromMinutes(1), CancellationToken.None);

    private static void Check(string? expected, string? problem)
    {
        if (expected is null) Assert.Null(problem);
        else Assert.Contains(expected, problem);
    }

    private string Write(string text, UnixFileMode mode)
    {
        string file = Path.Combine(directory, "script.sh");
        File.WriteAllText(file, text);
        File.SetUnixFileMode(file, mode);
        return file;
    }
}
