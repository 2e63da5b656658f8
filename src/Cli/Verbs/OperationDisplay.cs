using System.CommandLine;
using System.Diagnostics;
using System.Text.Json.Serialization.Metadata;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Output;
using Spectre.Console;

namespace Patroni.Raft.Cli.Verbs;

/// <summary>Shows the plan and the progress of an operation.</summary>
internal static class OperationDisplay
{
    /// <summary>Without a terminal, a wait is printed when it has lasted this long.</summary>
    private static readonly TimeSpan WaitInterval = TimeSpan.FromSeconds(5);

    public static Option<bool> Check() => new("--check") { Description = "Dry run: check the preconditions, print the plan and change nothing" };

    /// <summary>Prints a plan; returns the exit code of <c>--check</c>.</summary>
    public static int Plan(OperationPlanResponse plan, Terminal terminal)
    {
        terminal.Output.Write(OperationText.Plan(plan));
        Warn(plan, terminal);
        return 0;
    }

    public static void Warn(OperationPlanResponse plan, Terminal terminal)
    {
        foreach (var warning in plan.Warnings) terminal.Error.WriteLine($"Warning: {warning}.");
    }

    /// <summary>Prints each step, and on a terminal a live line below them, until the operation ends.</summary>
    /// <exception cref="CliException">The operation failed or was cancelled.</exception>
    public static async Task<int> WaitAsync(OperationClient operations, OperationInfo operation, Terminal terminal, CancellationToken cancellation)
    {
        var (step, wait, printed) = ("", "", Stopwatch.GetTimestamp());
        Task Show(OperationInfo now, Action<string> print, StatusContext? live)
        {
            live?.Status(Markup.Escape(OperationText.Progress(now)));
            if (OperationText.Step(now) != step)
            {
                (step, wait, printed) = (OperationText.Step(now), "", Stopwatch.GetTimestamp());
                print($"{DateTime.Now:HH:mm:ss} {(now.Step == "scheduled" ? OperationText.Progress(now) : step)}");
            }
            else if (live is null && now.WaitingFor is { } reason && reason != wait && Stopwatch.GetElapsedTime(printed) > WaitInterval)
            {
                (wait, printed) = (reason, Stopwatch.GetTimestamp());
                print($"{DateTime.Now:HH:mm:ss}   waiting for {reason}");
            }

            return Task.CompletedTask;
        }

        if (terminal.IsInteractive)
        {
            using var interrupt = Busy.ShowCursorWhenInterrupted(terminal);
            var (screen, first) = (Busy.Screen(terminal), operation);
            operation = await screen.Status().StartAsync(Markup.Escape(OperationText.Step(first)),
                live => operations.FollowAsync(first, now => Show(now, line => screen.WriteLine(line), live), null, cancellation));
        }
        else
        {
            operation = await operations.FollowAsync(operation, now => Show(now, terminal.Output.WriteLine, null), null, cancellation);
        }

        terminal.Output.Write(OperationText.Findings(operation));
        terminal.Output.WriteLine(OperationText.Outcome(RequireSuccess(operation)));
        return 0;
    }

    /// <exception cref="CliException">The operation failed or was cancelled.</exception>
    public static OperationInfo RequireSuccess(OperationInfo ended) => ended.HasSucceeded ? ended : throw new CliException(OperationText.Outcome(ended));

    /// <summary>Prints the members and the plan, asks for confirmation, and starts the operation. Null after a dry run.</summary>
    public static async Task<OperationInfo?> StartAsync<T>(ClusterClient cluster, ClusterView view, string kind, T parameters, JsonTypeInfo<T> json,
        Consent consent, Terminal terminal, CancellationToken cancellation) where T : class
    {
        Task<OperationPlanResponse> SendAsync(bool check) => new OperationClient(cluster).StartAsync(view, kind, parameters, json, check, cancellation);
        ClusterVerb.PrintMembers(view, terminal);
        OperationPlanResponse plan = await SendAsync(consent.IsCheck || !consent.IsForced);
        Plan(plan, terminal);
        if (consent.IsCheck) return null;
        var confirmation = new Confirmation(cluster, view, terminal);
        if (!consent.IsForced && !await confirmation.AskAsync($"Are you sure you want to {consent.Action}?", cancellation))
            throw new CliException($"Aborted {consent.Name}");
        return plan.Operation ?? (await SendAsync(false)).Operation;
    }

    /// <summary>The options <c>--check</c> and <c>--force</c>, and the words for the question and for its refusal.</summary>
    internal sealed record Consent(bool IsCheck, bool IsForced, string Action, string Name);
}
