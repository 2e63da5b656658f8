using Microsoft.AspNetCore.Http;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Http;

namespace Patroni.Raft.Api.Endpoints;

/// <summary>The description of the API for programs. OpenApiTests generates the resource from the route table.</summary>
internal static class OpenApiEndpoints
{
    private static readonly byte[] Document = Read();

    public static Task Get(HttpContext context, ApiContext api) => Reply.Json(context, 200, Document);

    private static byte[] Read()
    {
        using Stream resource = typeof(OpenApiEndpoints).Assembly.GetManifestResourceStream("openapi.json")
            ?? throw new InvalidOperationException("The program lacks its resource openapi.json.");
        byte[] document = new byte[resource.Length];
        resource.ReadExactly(document);
        return document;
    }
}
