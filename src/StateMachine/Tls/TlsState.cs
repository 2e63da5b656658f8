namespace Patroni.Raft.StateMachine.Tls;

/// <summary>How far a cluster relies on its certificates. A mode is safe once every member has the mode before it.</summary>
public enum TlsMode
{
    /// <summary>The servers have certificates.</summary>
    Offered,

    /// <summary>Replication, the agents and the command line also verify the certificates.</summary>
    Verified,

    /// <summary>The servers also refuse logins and changes without TLS.</summary>
    Required,
}

/// <summary>A certificate authority, as PEM. A witness has no key.</summary>
public sealed record TlsAuthority(string Certificate, string? Key = null)
{
    /// <summary>Leaves out the key.</summary>
    public override string ToString() => Certificate;
}

/// <summary>
/// The managed TLS of a cluster. It contains keys, so every node keeps it in a private file, and never in the Raft log.
/// Each transition is safe while some members still have the state before it.
/// </summary>
/// <param name="Serial">Grows with every transition.</param>
/// <param name="Mode">How far the cluster relies on the certificates.</param>
/// <param name="Signer">The CA that issues certificates.</param>
/// <param name="Next">A CA that is trusted, and issues nothing yet.</param>
/// <param name="Previous">The certificate of a CA that is still trusted.</param>
public sealed record TlsState(long Serial, TlsMode Mode, TlsAuthority Signer, TlsAuthority? Next = null, string? Previous = null)
{
    /// <summary>
    /// Whether the managed certificate takes the place of a distribution's placeholder. States of version 0.6.0 lack this, so
    /// an upgrade changes no certificate. It is no transition: a node that has it keeps it, whichever state comes next.
    /// </summary>
    public bool ReplacesPlaceholder { get; init; }

    /// <summary>The state of a node that must require TLS, and cannot get the cluster's CA. Every other state replaces it.</summary>
    public static TlsState Temporary(TlsAuthority signer) => new(0, TlsMode.Required, signer) { ReplacesPlaceholder = true };

    /// <summary>Whether this state comes from <see cref="Temporary"/>. No other node trusts its CA.</summary>
    public bool IsTemporary() => Serial == 0;

    /// <summary>The certificates of all trusted CAs, as one PEM file.</summary>
    public string Roots() => Signer.Certificate + Next?.Certificate + Previous;

    /// <summary>The state as a witness keeps it.</summary>
    public TlsState WithoutKeys() => this with { Signer = new(Signer.Certificate), Next = Next is null ? null : new(Next.Certificate) };

    /// <summary>Whether a node may take this state. Of two concurrent commands, only the first succeeds.</summary>
    public bool MayReplace(TlsState? own) => own is null || Serial > own.Serial || IsSameStep(own);

    /// <summary>Whether both states are the result of the same transition.</summary>
    public bool IsSameStep(TlsState? other) =>
        other is not null && WithoutKeys() == other.WithoutKeys() with { ReplacesPlaceholder = ReplacesPlaceholder };

    /// <summary>The state that a node stores when this one replaces its own.</summary>
    public TlsState After(TlsState? own) => own is { ReplacesPlaceholder: true } ? this with { ReplacesPlaceholder = true } : this;

    /// <summary>The next state on the way to a mode, or null when the mode is reached.</summary>
    public TlsState? Towards(TlsMode goal) => Mode == goal ? null : this with { Serial = Serial + 1, Mode = Mode < goal ? Mode + 1 : Mode - 1 };

    /// <summary>Adds a new CA to the trusted ones. Null while another replacement is unfinished.</summary>
    public TlsState? BeginRotation(TlsAuthority next) => Next is null && Previous is null ? this with { Serial = Serial + 1, Next = next } : null;

    /// <summary>Lets the new CA sign, and then drops the old one. Null when no replacement is unfinished.</summary>
    public TlsState? ContinueRotation() =>
        Next is not null ? this with { Serial = Serial + 1, Signer = Next, Next = null, Previous = Signer.Certificate }
        : Previous is not null ? this with { Serial = Serial + 1, Previous = null }
        : null;
}
