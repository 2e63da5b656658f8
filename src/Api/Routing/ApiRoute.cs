using System.Collections.Immutable;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Hosting;

namespace Patroni.Raft.Api.Routing;

/// <summary>The clients that may use a route. <see cref="AccessControl"/> has the rules.</summary>
internal enum RouteAccess
{
    Open,
    /// <summary>Open, but the handler shows more to an operator. Wrong credentials are refused.</summary>
    OpenOrOperator,
    /// <summary>Operators. A request other than GET is recorded in the event log.</summary>
    Operator,
    /// <summary>A primary that requests a failsafe acknowledgement.</summary>
    Promise,
    /// <summary>Holders of the cluster's secret, and authenticated operators.</summary>
    RaftGroup,
    /// <summary>As <see cref="RaftGroup"/>, but credentials also count over plain HTTP. Only for reading.</summary>
    Administrator,
    /// <summary>Other agents.</summary>
    Node,
}

/// <summary>An input in the <c>query</c>, the <c>path</c> or a <c>header</c>.</summary>
internal sealed record RouteParameter(string In, string Name, string Description, bool IsNumber = false);

/// <summary>A possible response. Without a media type, the response has no body.</summary>
internal sealed record RouteResponse(int Status, string Description, string? MediaType = "text/plain", Type? Contract = null)
{
    public RouteParameter? Header { get; init; }
}

/// <summary>A row of <see cref="RouteTable"/>: a handler, its access rule, and its description for the OpenAPI document.</summary>
internal sealed record ApiRoute(ImmutableArray<string> Methods, string Path, RouteAccess Access, Func<HttpContext, ApiContext, Task> Handler)
{
    public string Summary { get; private init; } = "";

    public string? Description { get; private init; }

    public ImmutableArray<RouteParameter> Parameters { get; private init; } = [];

    public (Type Contract, bool IsRequired)? Body { get; private init; }

    /// <summary>The responses other than 401 and 403, which follow from <see cref="Access"/>.</summary>
    public ImmutableArray<RouteResponse> Responses { get; private init; } = [];

    public ApiRoute About(string summary, string? description = null) => this with { Summary = summary, Description = description };

    public ApiRoute Takes(params RouteParameter[] parameters) => this with { Parameters = [.. Parameters, .. parameters] };

    public ApiRoute Takes<T>(bool isRequired = true) where T : IApiRequest => this with { Body = (typeof(T), isRequired) };

    /// <summary>The body is a free-form JSON object.</summary>
    public ApiRoute TakesTree() => this with { Body = (typeof(StateMachine.Configuration.SettingMap), true) };

    public ApiRoute Returns<T>(string description) => Returns(new RouteResponse(200, description, "application/json", typeof(T)));

    public ApiRoute Returns(int status, string description) => Returns(new RouteResponse(status, description));

    public ApiRoute Returns(params RouteResponse[] responses) => this with { Responses = [.. Responses, .. responses] };

    public void Map(IEndpointRouteBuilder routes, ApiContext api)
    {
        RequestDelegate run = context => Handler(context, api);
        switch (Access)
        {
            case RouteAccess.Open: routes.MapMethods(Path, Methods, run); break;
            case RouteAccess.OpenOrOperator: routes.MapMethods(Path, Methods, api.Access.ForReaders(run)); break;
            case RouteAccess.Operator when Methods is ["GET"]: routes.MapConfidential(api.Access, Path, run); break;
            case RouteAccess.Operator: routes.MapUnsafe(api.Access, Methods.Single(), Path, run); break;
            case RouteAccess.Promise: routes.MapPromise(api.Access, Methods.Single(), Path, run); break;
            case RouteAccess.RaftGroup: routes.MapRaftGroup(api.Access, Methods.Single(), Path, run); break;
            case RouteAccess.Administrator when Methods is ["GET"]: routes.MapMethods(Path, Methods, api.Access.ForAdministrators(run)); break;
            case RouteAccess.Node: routes.MapNode(api.Access, Methods.Single(), Path, run); break;
            default: throw new InvalidOperationException($"The route {Path} has the unknown access rule {Access}.");
        }
    }
}
