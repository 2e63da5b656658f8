using System.Collections.Immutable;

namespace Patroni.Raft.Linux.Addresses;

/// <summary>The addresses that follow the primary, and where.</summary>
/// <param name="Interface">The interface that they are on while they are here.</param>
/// <param name="Addresses">The addresses.</param>
public sealed record AddressList(string Interface, ImmutableArray<VirtualAddress> Addresses)
{
    /// <summary>No address.</summary>
    public static AddressList None { get; } = new("", []);

    /// <inheritdoc/>
    public bool Equals(AddressList? other) => other is not null && Interface == other.Interface && Addresses.SequenceEqual(other.Addresses);

    /// <inheritdoc/>
    public override int GetHashCode() => HashCode.Combine(Interface, Addresses.Length);
}
