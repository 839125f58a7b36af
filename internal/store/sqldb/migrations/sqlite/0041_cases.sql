-- The merged state of each case. The entries about it are in site_log.
CREATE TABLE cases (
    id         TEXT    PRIMARY KEY,
    state      TEXT    NOT NULL, -- JSON of the case, without the copies of its alerts
    title      TEXT    NOT NULL, -- in lower case
    severity   INTEGER NOT NULL, -- 5: critical
    closed     INTEGER NOT NULL,
    owner      TEXT    NOT NULL,
    offered_to TEXT    NOT NULL, -- the site that has not answered the last offer; empty: none
    sites      TEXT    NOT NULL, -- JSON list of the participating sites
    updated_at INTEGER NOT NULL, -- time of the last entry by the clock of its author
    changed_at INTEGER NOT NULL  -- when this site stored the last entry
) STRICT;
CREATE INDEX cases_list ON cases (closed, severity DESC, updated_at DESC, id);

CREATE TABLE case_alerts (
    about   TEXT NOT NULL, -- the alert, as in site_log
    case_id TEXT NOT NULL,
    PRIMARY KEY (about, case_id)
) STRICT;
