namespace Patroni.Raft.StateMachine.Conditions;

/// <summary>The codes of insecure settings. Members report only the code, so the message is defined here.</summary>
public static class SecurityCodes
{
    /// <summary>The REST API accepts a sample's password from other hosts.</summary>
    public const string SampleApiPassword = "security.sample-api-password";

    /// <summary>The Raft password is short or comes from a sample. One code for both, because every client can read it.</summary>
    public const string WeakRaftPassword = "security.weak-raft-password";

    /// <summary>A password change is not finished, so two passwords are valid.</summary>
    public const string SecondPassword = "security.second-password";

    /// <summary>The fewest characters of a Raft password that is not weak.</summary>
    public const int ShortestPassword = 16;

    /// <summary>The cause and the next step for a code.</summary>
    public static string Message(string code) => code switch
    {
        SampleApiPassword => "the password in restapi.authentication comes from a sample, which lets other hosts run commands as "
            + "the PostgreSQL user; change it (see 'Change the REST API credentials' in docs/security.md)",
        WeakRaftPassword => $"raft.password is shorter than {ShortestPassword} characters or comes from a sample (with fewer than 12, the agent does not start); "
            + "make one with 'patroni-raft raft password' (see 'Change the Raft password' in docs/security.md)",
        SecondPassword => "a second_password is set, so a password change is not finished; check the change with 'patroni-raft secrets', "
            + "and then remove the old password (see docs/security.md)",
        _ => "see the agent log of the member",
    };
}
