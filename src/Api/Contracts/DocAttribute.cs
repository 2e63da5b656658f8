namespace Patroni.Raft.Api.Contracts;

/// <summary>Describes a key of a record in the OpenAPI document.</summary>
[AttributeUsage(AttributeTargets.Parameter)]
internal sealed class DocAttribute(string? description = null) : Attribute
{
    public string? Description => description;

    /// <summary>An OpenAPI format, such as <c>date-time</c>.</summary>
    public string? Format { get; set; }

    /// <summary>The allowed values of a text.</summary>
    public string[]? Values { get; set; }

    /// <summary>The minimum and the maximum of a number.</summary>
    public long[]? Range { get; set; }

    /// <summary>This version always sends the key. The record allows null because other servers omit the key.</summary>
    public bool IsAlwaysSent { get; set; }

    /// <summary>The key also accepts a number in place of the text.</summary>
    public bool AcceptsNumber { get; set; }
}
