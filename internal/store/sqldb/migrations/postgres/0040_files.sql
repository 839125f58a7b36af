-- Files that entries of the site log name, for example evidence. The content is in file_chunks.
CREATE TABLE files (
    id      text COLLATE "C" PRIMARY KEY, -- a UUID, or the SHA-256 if this site fetches the file from a peer
    sha256  text COLLATE "C", -- NULL until the file is complete
    size    bigint NOT NULL, -- in bytes; 0 until an upload is complete
    used_at timestamptz NOT NULL -- when a chunk was stored, or when an entry was last found to name the file
);
CREATE UNIQUE INDEX files_sha256 ON files (sha256);
CREATE INDEX files_used ON files (used_at);

CREATE TABLE file_chunks (
    file_id text COLLATE "C" NOT NULL REFERENCES files (id) ON DELETE CASCADE,
    number  bigint NOT NULL, -- from 0
    data    bytea  NOT NULL, -- 64 KiB, except in the last chunk
    PRIMARY KEY (file_id, number)
);

-- Which entries name a file.
CREATE TABLE entry_files (
    entry_id text COLLATE "C" NOT NULL REFERENCES site_log (id) ON DELETE CASCADE,
    sha256   text COLLATE "C" NOT NULL,
    PRIMARY KEY (entry_id, sha256)
);
CREATE INDEX entry_files_sha256 ON entry_files (sha256);
