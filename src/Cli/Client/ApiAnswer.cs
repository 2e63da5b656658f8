using System.Text.Json;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Client;

/// <summary>An answer of the API.</summary>
/// <param name="Status">HTTP status.</param>
/// <param name="Body">Text of the body.</param>
/// <param name="ETag">Version of what was read; <c>null</c> when there is none.</param>
public sealed record ApiAnswer(int Status, string Body, string? ETag = null)
{
    /// <summary>What the node says beside the body about settings that hold otherwise than they were written.</summary>
    public IReadOnlyList<string> Notes { get; init; } = [];

    /// <summary>One of <see cref="ReplyCodes"/>; <c>null</c> when the status says everything.</summary>
    public string? Code { get; init; }

    /// <summary>The node has changed nothing, and would accept the request or show more with a signature.</summary>
    public bool InvitesSignature { get; init; }

    /// <summary>2xx.</summary>
    public bool IsSuccess => Status is >= 200 and < 300;

    /// <summary>The method of the request.</summary>
    public HttpMethod Method { get; init; } = HttpMethod.Get;

    /// <summary>The URL that was requested.</summary>
    public Uri? Url { get; init; }

    /// <summary>The error for a response with the wrong status or content.</summary>
    public CliException Unexpected() => new(RequestFailure.Of(this));

    /// <summary>The body as a record; <c>null</c> for an error status or another content.</summary>
    public T? As<T>() where T : class => IsSuccess ? ApiJson.Read<T>(Body) : null;

    /// <summary>The body as a record.</summary>
    /// <exception cref="CliException">The response has an error status or another content.</exception>
    public T Require<T>() where T : class => As<T>() ?? throw Unexpected();

    /// <summary>The body as a tree, for free-form content; <c>null</c> when it is not JSON.</summary>
    public SettingValue? Json
    {
        get
        {
            try
            {
                using var document = JsonDocument.Parse(Body);
                return SettingJson.Convert(document.RootElement);
            }
            catch (JsonException)
            {
                return null;
            }
        }
    }
}
