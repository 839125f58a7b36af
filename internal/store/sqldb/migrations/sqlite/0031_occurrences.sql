-- Further records of an alert are counted instead of being dropped as duplicates. Alerts of the released version have no
-- match_key and count as one record.
ALTER TABLE alerts ADD COLUMN external_id   TEXT    NOT NULL DEFAULT '';
ALTER TABLE alerts ADD COLUMN occurrences   INTEGER NOT NULL DEFAULT 1;
ALTER TABLE alerts ADD COLUMN first_seen_at INTEGER; -- NULL: observed_at or created_at
ALTER TABLE alerts ADD COLUMN last_seen_at  INTEGER;
ALTER TABLE alerts ADD COLUMN assets_total  INTEGER NOT NULL DEFAULT 0; -- 0: the number of affected_assets
ALTER TABLE alerts ADD COLUMN closed_at     INTEGER; -- NULL in a closed alert: updated_at
ALTER TABLE alerts ADD COLUMN previous_id   TEXT    NOT NULL DEFAULT '';
ALTER TABLE alerts ADD COLUMN match_key     TEXT    NOT NULL DEFAULT '';
ALTER TABLE alerts ADD COLUMN tracking      TEXT    NOT NULL DEFAULT '{}'; -- JSON
ALTER TABLE alerts ADD COLUMN share_at      INTEGER; -- when the next version is due
ALTER TABLE alerts ADD COLUMN attention_at  INTEGER; -- when the alert changed after somebody had begun to work on it
ALTER TABLE alerts ADD COLUMN origin_source TEXT;

CREATE INDEX alerts_match ON alerts (match_key, id) WHERE match_key <> '';
CREATE INDEX alerts_share ON alerts (share_at) WHERE share_at IS NOT NULL;
CREATE INDEX alerts_attention ON alerts (attention_at) WHERE attention_at IS NOT NULL;

-- What sensors have reported, by the ID of the event or finding.
CREATE TABLE findings (
    id          TEXT    PRIMARY KEY,
    alert_id    TEXT    NOT NULL, -- empty: the records belong to no alert
    observed_at INTEGER,
    hashes      TEXT    NOT NULL, -- of the last records
    open        INTEGER NOT NULL,
    seen_at     INTEGER NOT NULL
) STRICT;
CREATE INDEX findings_seen ON findings (seen_at);

-- The last records of alerts that have more than one.
CREATE TABLE occurrences (
    alert_id TEXT    NOT NULL,
    slot     INTEGER NOT NULL, -- from 0 to 99: a new record replaces the oldest
    number   INTEGER NOT NULL, -- 1 is the first record
    at       INTEGER NOT NULL,
    assets   TEXT    NOT NULL,
    raw_log  TEXT    NOT NULL,
    PRIMARY KEY (alert_id, slot)
) STRICT;

-- The assets of alerts that have more than one record.
CREATE TABLE alert_assets (
    alert_id      TEXT    NOT NULL,
    asset         TEXT    NOT NULL,
    first_seen_at INTEGER NOT NULL,
    last_seen_at  INTEGER NOT NULL,
    PRIMARY KEY (alert_id, asset)
) STRICT, WITHOUT ROWID;

-- Assets can be searched like IOCs.
INSERT INTO alert_marks (alert_id, site, kind, value, head, created_at)
SELECT DISTINCT a.id, coalesce(a.origin_site, ''), 'asset', v.value, lower(substr(v.value, 1, 128)), a.created_at
FROM alerts a, json_each(a.affected_assets) v;
