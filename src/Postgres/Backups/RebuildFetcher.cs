using Patroni.Raft.Linux;
using static Patroni.Raft.Postgres.ShellWords;

namespace Patroni.Raft.Postgres.Backups;

/// <summary>
/// The <c>restore_command</c> of a new cluster. WAL that creates a tablespace names its directory, and recovery would overwrite the files of another
/// server there. The command therefore inspects each segment before PostgreSQL replays it.
/// </summary>
public sealed class RebuildFetcher(BackupRepository repository)
{
    /// <summary>The purpose for <see cref="BackupRepository.RestoreMethodFor"/>.</summary>
    public const string Purpose = "rebuild";

    private string OccupiedFile => Path.Combine(repository.Home, "occupied");

    /// <summary>The tablespace directory because of which the command has stopped the recovery, or null.</summary>
    public string? Occupied => DurableFile.ReadOrNull(OccupiedFile);

    /// <summary>Writes the script, and returns the command.</summary>
    /// <param name="waldump">The program <c>pg_waldump</c>.</param>
    /// <param name="acceptsDamage">Whether a file that cannot be fetched counts as the end of the archive.</param>
    public string Install(string waldump, bool acceptsDamage)
    {
        string script = Path.Combine(repository.Home, "fetch");
        // Only status 1 means that the archive has no such file. A status above 125 stops the recovery.
        DurableFile.Write(script, $$"""
            {{repository.CommandFor(Purpose)}} archive-get "$1" "$2" || exit {{(acceptsDamage ? "" : "$(($? == 1 ? 1 : 126))")}}
            case $1 in *.history) exit ;; esac
            segment={{Quote(repository.Home)}}/$1
            ln -sf "$PWD/$2" "$segment" || exit 126
            # Status 1 is usual, because the last record continues in the next segment.
            records=$(LC_ALL=C {{Quote(waldump)}} --rmgr=Tablespace "$segment" 2>&1) || [ $? = 1 ] || { echo "$records" >&2; exit 126; }
            rm "$segment"
            printf '%s\n' "$records" | LC_ALL=C sed -n 's/^[^"]* CREATE [0-9]* "\(.*\)"$/\1/p' | while IFS= read -r place; do
              for link in pg_tblspc/*; do [ "$link" -ef "$place" ] && continue 2; done
              set -- "$place/PG_$(cat PG_VERSION)"_*
              [ ! -e "$1" ] || { printf %s "$place" >{{Quote(OccupiedFile)}}; exit 126; }
            done

            """);
        return $"/bin/sh {Quote(script).Replace("%", "%%")} %f \"%p\"";
    }
}
