-- Further records of an alert are counted instead of being dropped as duplicates. Alerts of the released version have no
-- match_key and count as one record.
ALTER TABLE alerts ADD COLUMN external_id   text COLLATE "C" NOT NULL DEFAULT '';
ALTER TABLE alerts ADD COLUMN occurrences   bigint  NOT NULL DEFAULT 1;
ALTER TABLE alerts ADD COLUMN first_seen_at timestamptz; -- NULL: observed_at or created_at
ALTER TABLE alerts ADD COLUMN last_seen_at  timestamptz;
ALTER TABLE alerts ADD COLUMN assets_total  bigint  NOT NULL DEFAULT 0; -- 0: the number of affected_assets
ALTER TABLE alerts ADD COLUMN closed_at     timestamptz; -- NULL in a closed alert: updated_at
ALTER TABLE alerts ADD COLUMN previous_id   text COLLATE "C" NOT NULL DEFAULT '';
ALTER TABLE alerts ADD COLUMN match_key     text COLLATE "C" NOT NULL DEFAULT '';
ALTER TABLE alerts ADD COLUMN tracking      text    NOT NULL DEFAULT '{}'; -- JSON
ALTER TABLE alerts ADD COLUMN share_at      timestamptz; -- when the next version is due
ALTER TABLE alerts ADD COLUMN attention_at  timestamptz; -- when the alert changed after somebody had begun to work on it
ALTER TABLE alerts ADD COLUMN origin_source text;

CREATE INDEX alerts_match ON alerts (match_key, id) WHERE match_key <> '';
CREATE INDEX alerts_share ON alerts (share_at) WHERE share_at IS NOT NULL;
CREATE INDEX alerts_attention ON alerts (attention_at) WHERE attention_at IS NOT NULL;

-- What sensors have reported, by the ID of the event or finding.
CREATE TABLE findings (
    id          text COLLATE "C" PRIMARY KEY,
    alert_id    text COLLATE "C" NOT NULL, -- empty: the records belong to no alert
    observed_at timestamptz,
    hashes      jsonb       NOT NULL, -- of the last records
    open        boolean     NOT NULL,
    seen_at     timestamptz NOT NULL
);
CREATE INDEX findings_seen ON findings (seen_at);

-- The last records of alerts that have more than one.
CREATE TABLE occurrences (
    alert_id text COLLATE "C" NOT NULL,
    slot     bigint      NOT NULL, -- from 0 to 99: a new record replaces the oldest
    number   bigint      NOT NULL, -- 1 is the first record
    at       timestamptz NOT NULL,
    assets   jsonb       NOT NULL,
    raw_log  text        NOT NULL,
    PRIMARY KEY (alert_id, slot)
);

-- The assets of alerts that have more than one record.
CREATE TABLE alert_assets (
    alert_id      text COLLATE "C" NOT NULL,
    asset         text COLLATE "C" NOT NULL,
    first_seen_at timestamptz NOT NULL,
    last_seen_at  timestamptz NOT NULL,
    PRIMARY KEY (alert_id, asset)
);

-- Assets can be searched like IOCs.
INSERT INTO alert_marks (alert_id, site, kind, value, head, created_at)
SELECT DISTINCT a.id, coalesce(a.origin_site, ''), 'asset', v, lower(left(v, 128)), a.created_at
FROM alerts a, jsonb_array_elements_text(a.affected_assets) v;
