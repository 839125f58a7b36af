-- Files that entries of the site log name, for example evidence. The content is in file_chunks.
CREATE TABLE files (
    id      TEXT    PRIMARY KEY, -- a UUID, or the SHA-256 if this site fetches the file from a peer
    sha256  TEXT, -- NULL until the file is complete
    size    INTEGER NOT NULL, -- in bytes; 0 until an upload is complete
    used_at INTEGER NOT NULL -- when a chunk was stored, or when an entry was last found to name the file
) STRICT;
CREATE UNIQUE INDEX files_sha256 ON files (sha256);
CREATE INDEX files_used ON files (used_at);

CREATE TABLE file_chunks (
    file_id TEXT    NOT NULL REFERENCES files (id) ON DELETE CASCADE,
    number  INTEGER NOT NULL, -- from 0
    data    BLOB    NOT NULL, -- 64 KiB, except in the last chunk
    PRIMARY KEY (file_id, number)
) STRICT;

-- Which entries name a file.
CREATE TABLE entry_files (
    entry_id TEXT NOT NULL REFERENCES site_log (id) ON DELETE CASCADE,
    sha256   TEXT NOT NULL,
    PRIMARY KEY (entry_id, sha256)
) STRICT;
CREATE INDEX entry_files_sha256 ON entry_files (sha256);
