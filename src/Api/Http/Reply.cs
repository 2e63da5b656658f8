using System.Text;
using Microsoft.AspNetCore.Http;
using Patroni.Raft.Api.Contracts;

namespace Patroni.Raft.Api.Http;

/// <summary>Writes answers. Lengths are always known, so that HTTP/1.0 and keep-alive clients need no chunks.</summary>
internal static class Reply
{
    /// <summary>A JSON document.</summary>
    public static Task Json(HttpContext context, int status, byte[] document) => Bytes(context, status, "application/json", document);

    /// <summary>A record of the contracts, with status 200.</summary>
    public static Task Json<T>(HttpContext context, T response) => Json(context, 200, ApiJson.ToBytes(response));

    /// <summary>One sentence.</summary>
    public static Task Text(HttpContext context, int status, string sentence) =>
        Bytes(context, status, "text/plain; charset=utf-8", Encoding.UTF8.GetBytes(sentence));

    /// <summary>A text with one of <see cref="ReplyCodes"/>, if the result has a code.</summary>
    public static Task Text(HttpContext context, int status, string sentence, string? code)
    {
        if (code is not null) context.Response.Headers[ReplyCodes.Header] = code;
        return Text(context, status, sentence);
    }

    /// <summary>The status line only.</summary>
    public static Task Status(HttpContext context, int status)
    {
        context.Response.StatusCode = status;
        context.Response.ContentLength = 0;
        return Task.CompletedTask;
    }

    /// <summary>Any content; HEAD gets the length only.</summary>
    /// <param name="context">The request.</param>
    /// <param name="status">The status code.</param>
    /// <param name="contentType">What it is.</param>
    /// <param name="content">The content.</param>
    /// <param name="before">What comes before it, and need not be copied together with it for that.</param>
    public static Task Bytes(HttpContext context, int status, string contentType, ReadOnlyMemory<byte> content, ReadOnlySpan<byte> before = default)
    {
        HttpResponse response = context.Response;
        response.StatusCode = status;
        response.ContentType = contentType;
        response.ContentLength = before.Length + content.Length;
        if (HttpMethods.IsHead(context.Request.Method)) return Task.CompletedTask;
        if (!before.IsEmpty)
        {
            // Without a size, the memory pool of a port that is shared with Raft returns an empty buffer.
            before.CopyTo(response.BodyWriter.GetSpan(before.Length));
            response.BodyWriter.Advance(before.Length);
        }

        ValueTask<System.IO.Pipelines.FlushResult> written = response.BodyWriter.WriteAsync(content, context.RequestAborted);
        return written.IsCompletedSuccessfully ? Task.CompletedTask : written.AsTask();
    }
}
