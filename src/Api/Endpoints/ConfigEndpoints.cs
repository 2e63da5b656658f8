using System.Globalization;
using Microsoft.AspNetCore.Http;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Documents;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Http;
using Patroni.Raft.Api.Json;
using Patroni.Raft.Api.Operations;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.StateMachine.Apply;
using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Api.Endpoints;

/// <summary>Dynamic configuration. The version is the ETag; a change with If-Match fails with 412 when somebody else was quicker.</summary>
internal static class ConfigEndpoints
{
    /// <summary>One for each setting that has no effect, or another than it says.</summary>
    internal const string NoteHeader = "Raft-Note";

    private const string NotInitialized = "The cluster is not initialized yet; it has no dynamic configuration.";

    private static readonly byte[] SchemaBytes = SchemaDocument.Build();

    public static Task Patch(HttpContext context, ApiContext api) => Change(context, api, isPatch: true);

    public static Task Replace(HttpContext context, ApiContext api) => Change(context, api, isPatch: false);

    public static Task Check(HttpContext context, ApiContext api) => Change(context, api, isPatch: true, isRehearsal: true);

    public static Task History(HttpContext context, ApiContext api) => Reply.Json(context, ConfigHistoryDocument.Build(api.View.State));

    public static Task Overrides(HttpContext context, ApiContext api) =>
        Reply.Json(context, new OverridesResponse(
            api.Node is ILocalNode { Configuration.Postgresql: { } local } ? [.. LocalOverride.Of(local)] : [],
            api.Node is ILocalNode { Postgres: { } settings } ? ServerLayers.BaseLibraries(settings) : null));

    public static Task Schema(HttpContext context, ApiContext api) => Reply.Json(context, 200, SchemaBytes);

    public static async Task Get(HttpContext context, ApiContext api)
    {
        StatusView view = await api.CurrentViewAsync(context.RequestAborted);
        if (view.State.SystemIdentifier == 0)
        {
            await Reply.Text(context, 502, NotInitialized);
            return;
        }
        SetVersion(context, view.State.Config.Version);
        byte[] body = await api.Access.IsProvenAsync(context) ? view.Config : view.MaskedConfig;
        // During a rolling upgrade, a member may not know the mask. It must refuse a write that is based on this answer.
        if (view.State.FeatureLevel < FeatureLevels.ProfileLevel && !body.AsSpan().SequenceEqual(view.Config))
            context.Response.Headers.ETag = "\"masked\"";
        await Reply.Json(context, 200, body);
    }

    /// <summary>
    /// Checks and proposes a change, or, as a rehearsal, answers what it would come to: by the same checks, on a copy of the state that is thrown away.
    /// </summary>
    private static async Task Change(HttpContext context, ApiContext api, bool isPatch, bool isRehearsal = false)
    {
        if (isRehearsal) RequestRecord.Omit(context);
        JsonBody body = await RequestBody.ReadObjectAsync(context, optional: isRehearsal);
        if (body.Refusal is { } refusal)
        {
            await Reply.Text(context, 400, refusal);
            return;
        }
        if (!TryReadIfMatch(context.Request, out long expected))
        {
            await Reply.Text(context, 412, "If-Match must be one version from the ETag header, for example \"1234\".");
            return;
        }
        ClusterState before = await api.ReadAsync(context.RequestAborted);
        // Also after a removal: what was written now would end with the first configuration of the next cluster.
        if (before.SystemIdentifier == 0)
        {
            await Reply.Text(context, 503, NotInitialized);
            return;
        }
        string json = WithOneSpelling(WithoutFalseSection(body.Text), before, isPatch);
        Command command = isPatch ? new PatchConfig(json, expected) : new ReplaceConfig(json, expected);
        (string? after, string? invalid) = await ConfigCheck.RunAsync(api, before, command, json, expected, context.RequestAborted);
        if (invalid is not null)
        {
            await Reply.Text(context, 400, invalid);
            return;
        }

        (Outcome outcome, ClusterState state) = isRehearsal ? Rehearse(before, command) : await api.ProposeAsync(context, command);
        if (outcome.IsAccepted)
        {
            SetVersion(context, isRehearsal ? before.Config.Version : state.Config.Version);
            context.Response.Headers[NoteHeader] = Notes(state);
            await Reply.Json(context, 200, PythonJsonWriter.Format(state.Config.Json));
            return;
        }
        int status = outcome.Code switch
        {
            OutcomeCode.InvalidConfiguration or OutcomeCode.Invalid => 400,
            OutcomeCode.RequestConflict => 409,
            OutcomeCode.StaleVersion => 412,
            _ => 503,
        };
        await Reply.Text(context, status, ConfigCheck.Brief(WhyRefused(outcome, after, state)));
    }

    /// <summary>Patroni's clients can write <c>standby_cluster: false</c> for null. The Raft log gets the form that every agent accepts.</summary>
    private static string WithoutFalseSection(string json)
    {
        const string Key = "standby_cluster";
        return json.Contains(Key, StringComparison.Ordinal) && SettingJson.ParseObject(json, []) is { } written
            && written[Key] is SettingScalar { Kind: SettingScalarKind.Boolean } flag && SettingReader.Boolean(flag) == false
            ? SettingJson.Write(written.With(Key, new SettingNull()))
            : json;
    }

    private static string WithOneSpelling(string json, ClusterState before, bool isPatch)
    {
        if (SettingJson.ParseObject(json, []) is not { } written) return json;
        SettingMap stored = before.Settings.Document;
        SettingMap meant = isPatch ? ParameterSpelling.InPatch(written, stored) : ParameterSpelling.InDocument(written, stored);
        return ReferenceEquals(meant, written) ? json : SettingJson.Write(meant);
    }

    private static (Outcome Outcome, ClusterState State) Rehearse(ClusterState before, Command command)
    {
        ApplyResult result = ClusterStateMachine.Apply(before, new(default, 0, command), before.AppliedIndex + 1);
        return (result.Outcome, result.State);
    }

    /// <summary>The log keeps where a configuration is wrong; what is wrong there is told by validating it once more.</summary>
    private static string WhyRefused(Outcome outcome, string? refused, ClusterState state) =>
        outcome.Code == OutcomeCode.InvalidConfiguration && refused is not null
            && DynamicConfiguration.Validate(refused, state.FeatureLevel) is { Count: > 0 } problems
            ? ConfigurationProblem.Join(problems)
            : outcome.Reason;

    /// <summary>
    /// What holds otherwise than it was written. The body is the configuration alone, as Patroni's clients expect, and a header is text of one line.
    /// </summary>
    private static string[] Notes(ClusterState state)
    {
        string[] now = StateNotices.OfNow(state) is { } note ? [note] : [];
        return [.. DynamicConfiguration.ReadAccepted(state.Config.Json).Notices.Take(ConfigurationProblem.MaxReported)
            .Concat(now).Concat(BackupHealth.Notices(state)).Select(SettingNotices.ForHeader)];
    }

    private static void SetVersion(HttpContext context, long version) =>
        context.Response.Headers.ETag = string.Create(CultureInfo.InvariantCulture, $"\"{version}\"");

    /// <summary>0 for any version; false when it can match none.</summary>
    private static bool TryReadIfMatch(HttpRequest request, out long version)
    {
        version = 0;
        string? text = request.Headers.IfMatch;
        if (string.IsNullOrEmpty(text) || text == "*") return true;
        return text.Length > 2 && text[0] == '"' && text[^1] == '"'
            && long.TryParse(text.AsSpan(1, text.Length - 2), NumberStyles.None, CultureInfo.InvariantCulture, out version) && version > 0;
    }
}
