using Patroni.Raft.Linux;
using Patroni.Raft.StateMachine.Backups;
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

    private string UnfetchedFile => Path.Combine(repository.Home, "unfetched");

    /// <summary>The file because of whose failed transfer the command has stopped the recovery, or null.</summary>
    public string? Unfetched => DurableFile.ReadOrNull(UnfetchedFile);

    /// <summary>The tablespace directory because of which the command has stopped the recovery, or null.</summary>
    public string? Occupied => DurableFile.ReadOrNull(OccupiedFile);

    /// <summary>Writes the script, and returns the command.</summary>
    /// <param name="waldump">The program <c>pg_waldump</c>.</param>
    /// <param name="damaged">The archive, if a segment with damaged contents counts as its end. Otherwise null.</param>
    public string Install(string waldump, ArchiveInventory? damaged)
    {
        string script = Path.Combine(repository.Home, "fetch");
        // Only status 1 means that the archive has no such file. A status above 125 stops the recovery.
        DurableFile.Write(script, $$"""
            tool() { {{repository.CommandFor(Purpose)}} "$@"; }
            is_damaged() {
            {{(damaged is null ? "  false" : DamageProof(damaged))}}
            }
            tool archive-get "$1" "$2" || {
              status=$?
              [ $status != 1 ] || exit 1
              is_damaged "$1" "$2" $status && { rm -f "$2"; exit 1; }
              printf %s "$1" >{{Quote(UnfetchedFile)}}
              exit 126
            }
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
              # A new machine lacks the directory. If it cannot be created, PostgreSQL's error names it.
              mkdir -p -m 700 -- "$place" || :
            done

            """);
        return $"/bin/sh {Quote(script).Replace("%", "%%")} %f \"%p\"";
    }

    /// <summary>
    /// pgBackRest has one status for a damaged file, a denied access and a full disk. The damage is proven only if the
    /// stored bytes can be read, a segment can be written, and the transfer then fails in the same way.
    /// </summary>
    private string DamageProof(ArchiveInventory archive) => $$"""
          case $1 in *.history) return 1 ;; esac
          case $3 in {{string.Join('|', BackupRepository.DamageStatuses)}}) ;; *) return 1 ;; esac
          directory=archive/{{repository.Stanza}}/{{archive.Id}}/${1%????????}
          stored=$(tool --log-level-console=off --filter="^$1-[0-9a-f]{40}([.][a-z0-9]+)?$" repo-ls "$directory") && [ -n "$stored" ] || return 1
          tool --raw repo-get "$directory/$stored" >/dev/null || return 1
          head -c {{archive.SegmentBytes}} /dev/zero >"$2" && rm "$2" || return 1
          tool archive-get "$1" "$2"
          [ $? = "$3" ]
        """;
}
