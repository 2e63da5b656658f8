using System.Text.Json.Serialization;

namespace Patroni.Raft.Agent.Setup;

/// <summary>The result of one check of <c>join</c> or <c>doctor</c>.</summary>
/// <param name="Check">The stable name of the check.</param>
/// <param name="Status">ok, warning or failed.</param>
/// <param name="Message">What was found. Unless the status is ok, also the next step.</param>
/// <param name="Node">The node that the result is about, or null for the cluster.</param>
public sealed record Finding(string Check, string Status, string Message, string? Node = null)
{
    /// <summary>The values of <see cref="Status"/>.</summary>
    public const string Ok = "ok", Warning = "warning", Failed = "failed";

    /// <summary>False if the check has no result, and otherwise absent. The status then only says whether that needs attention.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public bool? Checked { get; init; }

    /// <summary>A check without a result.</summary>
    public static Finding NotChecked(string check, string cause, string status = Warning) =>
        new(check, status, $"not checked, because {cause}") { Checked = false };

    /// <summary>The status for people. A check without a result is never shown as ok.</summary>
    public string ShownStatus() => Status == Ok && Checked == false ? "unknown" : Status;

    /// <summary>An ok result, or one with the given status if there is a problem.</summary>
    public static Finding Of(string check, string success, string status, string? problem) =>
        problem is null ? new(check, Ok, success) : new(check, status, problem);
}
