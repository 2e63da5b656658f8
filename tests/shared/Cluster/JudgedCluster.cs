using System.Diagnostics;

namespace Patroni.Raft.Tests.Shared;

/// <summary>The base of all test clusters. A scenario fails if two nodes answer as the primary, or if an agent or guard crashes.</summary>
internal abstract class JudgedCluster : IAsyncDisposable
{
    private PrimaryWatch? watch;

    // Short: it holds unix sockets, whose paths end at 108 bytes.
    public string Root { get; } = CrashWatch.Begin(Directory.CreateTempSubdirectory("c").FullName);

    /// <summary>Read from another thread. Chaos clusters have none, because their checker judges the clients' commits instead.</summary>
    protected virtual IEnumerable<WatchedNode> Watched => [];

    /// <summary>Runs a scenario on this cluster. A failure shows the state and the logs of every node.</summary>
    public virtual async Task RunAsync(Func<Task> scenario)
    {
        watch ??= new(() => Watched);
        try
        {
            try
            {
                await scenario();
            }
            finally
            {
                // These explain any other failure.
                CrashWatch.Check(Root);
                CheckSinglePrimary(watch);
            }
        }
        catch (Exception e)
        {
            throw new ScenarioFailedException($"{e.GetType().Name}: {e.Message}\n{await DescribeAsync()}", e);
        }
    }

    /// <summary>Ends every process, and removes the cluster's directory.</summary>
    public async ValueTask DisposeAsync()
    {
        if (watch is not null) await watch.DisposeAsync();
        watch = null;
        await EndAsync();
    }

    /// <summary>
    /// Removes a directory; whoever was killed a moment ago may still have put something there, which is no failure of a test that has passed.
    /// </summary>
    public static Task RemoveAsync(string directory) => Wait.UntilAsync($"{directory} to be removed", () =>
    {
        try
        {
            if (Directory.Exists(directory)) Directory.Delete(directory, recursive: true);
            return true;
        }
        catch (IOException)
        {
            return false;
        }
        catch (UnauthorizedAccessException)
        {
            // A failed scenario can leave a directory read-only. An error here would hide that failure.
            using var chmod = Process.Start("chmod", ["-R", "u+rwX", directory]);
            chmod.WaitForExit();
            return false;
        }
    }, 30);

    /// <inheritdoc cref="DisposeAsync"/>
    protected abstract Task EndAsync();

    protected abstract Task<string> DescribeAsync();

    private static void CheckSinglePrimary(PrimaryWatch watch)
    {
        if (watch.Doubles.FirstOrDefault() is { } first) throw new InvalidOperationException($"two primaries at {first}");
    }
}

/// <summary>A scenario failed; the message ends with what every node says.</summary>
public sealed class ScenarioFailedException(string message, Exception cause) : Exception(message, cause);
