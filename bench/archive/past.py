"""A synthetic past for a new cluster: timelines, WAL and backups that pgBackRest lists, but cannot restore."""
import hashlib
import json
import time
from pathlib import Path

from node import BIN_DIR
from s3 import Bucket

SEGMENT_BYTES, SEGMENTS_PER_DIRECTORY, SECONDS_PER_SEGMENT = 1 << 24, 256, 10


def segment_name(timeline: int, number: int) -> str:
    return f"{timeline:08X}{number // SEGMENTS_PER_DIRECTORY:08X}{number % SEGMENTS_PER_DIRECTORY:08X}"


def position(number: int, offset: int = 256) -> str:
    high, low = divmod(number * SEGMENT_BYTES + offset, 1 << 32)
    return f"{high:X}/{low:X}"


class Past:
    def __init__(self, segments: int, timelines: int, backups: int) -> None:
        self.segments, self.timelines, self.backups = segments, timelines, backups
        self.per_timeline = segments // timelines
        self.began = int(time.time()) - (segments + 100) * SECONDS_PER_SEGMENT

    def timeline_of(self, number: int) -> int:
        return min(self.timelines, number // self.per_timeline + 1)

    def time_of(self, number: int) -> int:
        return self.began + number * SECONDS_PER_SEGMENT

    def history(self, timeline: int) -> str:
        return "".join(f"{parent}\t{position(parent * self.per_timeline)}\tno recovery target specified\n"
                       for parent in range(1, timeline))

    def programs(self, directory: Path) -> Path:
        """Returns PostgreSQL's programs, with an initdb whose cluster continues this past."""
        directory.mkdir()
        for program in Path(BIN_DIR).iterdir():
            if program.name != "initdb":
                (directory / program.name).symlink_to(program)
        data, history = directory.parent / "data", directory / f"{self.timelines:08X}.history"
        history.write_text(self.history(self.timelines))
        (directory / "initdb").write_text(
            f'#!/bin/sh\n{BIN_DIR}/initdb "$@" && [ -d {data}/pg_wal ] || exit\n'
            f"{BIN_DIR}/pg_resetwal -l {segment_name(self.timelines, self.segments)} {data} && "
            f"cp {history} {data}/pg_wal\n")
        (directory / "initdb").chmod(0o755)
        return directory

    def store(self, bucket: Bucket) -> None:
        """Adds the past to a repository that has the cluster's first backup."""
        archived = next(key for key in bucket.keys if key.endswith(".lz4") and "/archive/" in key)
        archive = "/".join(archived.split("/")[:4])
        for timeline in range(2, self.timelines + 1):
            bucket.put(f"{archive}/{timeline:08X}.history", self.history(timeline).encode(),
                       self.time_of((timeline - 1) * self.per_timeline))
        for number in range(1, self.segments):
            name = segment_name(self.timeline_of(number), number)
            bucket.put(f"{archive}/{name[:16]}/{name}-{'0' * 40}.lz4", b"-", self.time_of(number))
        self.store_backups(bucket, "main/backup/main")

    def store_backups(self, bucket: Bucket, directory: str) -> None:
        sections: dict[str, dict[str, str]] = {}
        for section in bucket.objects[f"{directory}/backup.info"][0].decode().strip().split("\n\n"):
            title, *lines = section.strip().splitlines()
            if values := {key: value for key, _, value in (line.partition("=") for line in lines)
                          if key != "backrest-checksum"}:
                sections[title] = values
        listed = sections["[backup:current]"]
        model = json.loads(next(iter(listed.values())))
        for number in range(1, self.segments, self.segments // self.backups):
            name, ended = segment_name(self.timeline_of(number), number), self.time_of(number)
            label = time.strftime("%Y%m%d-%H%M%SF", time.gmtime(ended))
            listed[label] = json.dumps(model | {
                "backup-archive-start": name, "backup-archive-stop": name, "backup-info-repo-size-delta": 1,
                "backup-lsn-start": position(number, 512), "backup-lsn-stop": position(number, 1024),
                "backup-timestamp-start": ended, "backup-timestamp-stop": ended}, separators=(",", ":"))
            for file in ("backup.manifest", "bundle/1"):
                bucket.put(f"{directory}/{label}/{file}", b"-", ended)
        sections["[backup:current]"] = dict(sorted(listed.items()))

        # The checksum covers the contents as a JSON object.
        members = (f'"{title[1:-1]}":{{' + ",".join(f'"{key}":{value}' for key, value in values.items()) + "}"
                   for title, values in sections.items())
        checksum = hashlib.sha1(("{" + ",".join(members) + "}").encode()).hexdigest()
        text = "".join(title + "\n" + "".join(f"{key}={value}\n" for key, value in values.items()) + "\n"
                       for title, values in sections.items())
        bucket.put(f"{directory}/backup.info", f'{text}[backrest]\nbackrest-checksum="{checksum}"\n'.encode())
