-- The merged state of each case. The entries about it are in site_log.
CREATE TABLE cases (
    id         text COLLATE "C" PRIMARY KEY,
    state      text        NOT NULL, -- JSON of the case, without the copies of its alerts
    title      text        NOT NULL, -- in lower case
    severity   bigint      NOT NULL, -- 5: critical
    closed     boolean     NOT NULL,
    owner      text COLLATE "C" NOT NULL,
    offered_to text COLLATE "C" NOT NULL, -- the site that has not answered the last offer; empty: none
    sites      text        NOT NULL, -- JSON list of the participating sites
    updated_at timestamptz NOT NULL, -- time of the last entry by the clock of its author
    changed_at timestamptz NOT NULL  -- when this site stored the last entry
);
CREATE INDEX cases_list ON cases (closed, severity DESC, updated_at DESC, id);

CREATE TABLE case_alerts (
    about   text COLLATE "C" NOT NULL, -- the alert, as in site_log
    case_id text COLLATE "C" NOT NULL,
    PRIMARY KEY (about, case_id)
);
