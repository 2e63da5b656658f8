using System.Text.Json.Serialization;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.State;

/// <summary>Who asked for a change, for the record: nothing is decided by it.</summary>
/// <param name="User">Whom the API knows it from: the subject of a client certificate, or the user of <c>restapi.authentication</c>; empty where nobody has to
/// prove anything.</param>
/// <param name="Login">Under which login of which machine the command line ran, by its own word; empty when it did not say.</param>
/// <param name="Address">The address that the request came from.</param>
/// <param name="Reason">Why, as the operator wrote it; empty when nothing was written.</param>
public sealed record Requester(string User, string Login, string Address, string Reason)
{
    /// <summary>Characters kept of a name or address.</summary>
    private const int NameCapacity = 200;

    /// <summary>The name that people know: several share one user of the API.</summary>
    [JsonIgnore] public string Name => Login.Length > 0 ? Login : User;

    /// <summary>The user, the address and the reason, on one line.</summary>
    public string Describe()
    {
        string user = Login.Length > 0 && User.Length > 0 ? $"{Login} ({User})" : Name.Length > 0 ? Name : "an unknown user";
        return user + (Address.Length > 0 ? $" from {Address}" : "") + (Reason.Length > 0 ? $": {Reason.ReplaceLineEndings(" ")}" : "");
    }

    /// <summary>The same with no more text than the state may keep.</summary>
    internal Requester Bounded => new(Cut(User), Cut(Login), Cut(Address), Limits.Brief(Reason));

    private static string Cut(string text) =>
        text.Length <= NameCapacity ? text : text[..(char.IsHighSurrogate(text[NameCapacity - 1]) ? NameCapacity - 1 : NameCapacity)];
}
