-- The key of the name of the alert's rule: see package rulename. 0: an older version has stored the alert.
ALTER TABLE alerts ADD COLUMN rule bigint NOT NULL DEFAULT 0;

-- The queue folds the alerts that need work by their rule. The condition is also in package workdb.
DROP INDEX alerts_rules;
CREATE INDEX alerts_rules ON alerts (severity, rule, source, origin_source, origin_alert_id, id, created_at, origin_site)
    WHERE (status NOT IN ('resolved', 'false_positive') AND muted_by = '' AND
        (status = 'new' AND (origin_status IN ('resolved', 'false_positive') OR retracted_at IS NOT NULL)) IS NOT TRUE)
    IS TRUE;

-- The storms whose alerts share an IOC or an asset: see package stormdb.
CREATE TABLE storms (
    id           text COLLATE "C" NOT NULL PRIMARY KEY,
    origin       text COLLATE "C" NOT NULL,
    sensor       text COLLATE "C" NOT NULL,
    field        text COLLATE "C" NOT NULL,
    value        text COLLATE "C" NOT NULL,
    raised_from  timestamptz NOT NULL,
    raised_until timestamptz NOT NULL,
    stored_from  timestamptz NOT NULL,
    found_at     timestamptz NOT NULL
);

-- When this site or the origin of the alert has added it. NULL: another site has.
ALTER TABLE case_alerts ADD COLUMN taken_at timestamptz;
