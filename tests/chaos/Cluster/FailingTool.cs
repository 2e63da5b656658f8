using System.Globalization;
using System.Text.Json.Nodes;

namespace Patroni.Raft.ChaosTests.Cluster;

/// <summary>A script that a node runs in place of a PostgreSQL tool. It runs the real tool, and makes one run fail on request.</summary>
internal sealed class FailingTool(ChaosNode node, string name)
{
    public const string Rewind = "pg_rewind", Basebackup = "pg_basebackup";

    private string Script => Path.Combine(node.Directory, name);

    /// <summary>Whether the run that was to fail has ended.</summary>
    public bool HasFailed => File.Exists(Script + ".failed");

    /// <summary>Whether the run that is to fail has not begun yet.</summary>
    public bool IsArmed => File.Exists(Script + ".armed");

    /// <summary>Writes the scripts of both tools, and names them in the node's <c>postgresql</c> section.</summary>
    public static void Install(ChaosNode node, JsonNode postgresql)
    {
        var names = new JsonObject();
        foreach (string name in new[] { Rewind, Basebackup })
        {
            string script = Path.Combine(node.Directory, name);
            File.WriteAllText(script, $$"""
                #!/bin/sh
                tool='{{Path.Combine(Product.PostgresBinaries, name)}}'
                case " $* " in *' --version '* | *' --help '* | *' --dry-run '*) exec "$tool" "$@" ;; esac
                mv "$0.armed" "$0.running" 2>/dev/null || exec "$tool" "$@"
                read -r how amount <"$0.running"
                case $how in
                  kill) timeout --foreground --signal=KILL "$amount" "$tool" "$@" ;;
                  kill-at-write) prlimit --core=0 --fsize="$amount" "$tool" "$@" ;;
                  write-error) (trap '' XFSZ; exec prlimit --fsize="$amount" "$tool" "$@") ;;
                  end) "$tool" "$@" ;;
                  fill) "$tool" "$@"; cat /dev/zero >'{{node.DataDirectory}}/filler' ;;
                esac
                mv "$0.running" "$0.failed"
                [ "$amount" != hang ] || exec sleep infinity
                case $how in start | write-error) exit 1 ;; *) kill -KILL $$ ;; esac

                """);
            Shell.Run("chmod", "755", script);
            names[name] = script;
        }
        postgresql["bin_name"] = names;
    }

    /// <summary>Makes the next run fail.</summary>
    /// <param name="dose">From 0 to 1: how and at which point it fails.</param>
    /// <returns>That choice, for the report.</returns>
    public string Arm(double dose)
    {
        double point = dose * 10 % 1;
        // Both tools write whole WAL segments, so they reach every file size up to 16 MiB.
        long bytes = (long)Math.Pow(2, 13 + point * 10.9);
        string how = dose switch
        {
            < 0.1 => "start",
            < 0.5 => string.Create(CultureInfo.InvariantCulture, $"kill {0.01 + point * point:F3}"),
            < 0.7 => $"kill-at-write {bytes}",
            < 0.9 => $"write-error {bytes}",
            _ => "end",
        };
        return Arm(how);
    }

    /// <summary>Makes the next run fill the disk, and then fail or hang.</summary>
    public void ArmToFillDisk(bool hangs) => Arm(hangs ? "fill hang" : "fill");

    private string Arm(string how)
    {
        File.Delete(Script + ".failed");
        File.WriteAllText(Script + ".new", how + "\n");
        File.Move(Script + ".new", Script + ".armed", overwrite: true);
        return $"{name} of {node.Name} will fail: {how}";
    }

    public void Disarm() => File.Delete(Script + ".armed");
}
