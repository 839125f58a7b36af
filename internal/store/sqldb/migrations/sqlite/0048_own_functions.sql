-- The functions that the users of a site have written.
CREATE TABLE own_functions (
    name         TEXT PRIMARY KEY NOT NULL,
    definition   TEXT NOT NULL, -- JSON
    counts       TEXT NOT NULL, -- JSON
    last_cursor  TEXT NOT NULL,
    next_at      INTEGER, -- of its schedule
    worker       TEXT NOT NULL, -- the replica of invoke that calls it
    worker_until INTEGER
) STRICT;

-- One row per event and function. Rows stay for some time after the call, so that a repeated event causes no second one.
CREATE TABLE function_calls (
    id       TEXT PRIMARY KEY NOT NULL,
    function TEXT NOT NULL,
    alert_id TEXT NOT NULL, -- empty: the event has no alert
    rank     INTEGER NOT NULL, -- the lowest is called first
    at       INTEGER NOT NULL,
    due_at   INTEGER NOT NULL,
    failures INTEGER NOT NULL,
    revision INTEGER NOT NULL, -- a result counts only if the row has not changed since its call began
    event    TEXT NOT NULL, -- JSON, without the alert
    state    TEXT NOT NULL,
    outcome  TEXT NOT NULL, -- JSON, for a call on demand
    done_at  INTEGER
) STRICT;
CREATE INDEX function_calls_waiting ON function_calls (function, rank, due_at) WHERE done_at IS NULL;
CREATE INDEX function_calls_done ON function_calls (done_at) WHERE done_at IS NOT NULL;
CREATE INDEX function_calls_alert ON function_calls (alert_id);

CREATE TABLE function_results (
    alert_id TEXT NOT NULL,
    function TEXT NOT NULL,
    ioc      TEXT NOT NULL, -- SHA-256 of the IOC; empty: the result is about the whole alert
    at       INTEGER NOT NULL,
    verdict  TEXT NOT NULL, -- the worst level, or empty
    body     TEXT NOT NULL, -- JSON, without the report
    report   TEXT NOT NULL,
    PRIMARY KEY (alert_id, function, ioc)
) STRICT;
CREATE INDEX function_results_verdict ON function_results (verdict, alert_id);

-- The fields of function_results, for queries.
CREATE TABLE alert_fields (
    alert_id TEXT NOT NULL,
    function TEXT NOT NULL,
    ioc      TEXT NOT NULL,
    name     TEXT NOT NULL,
    value    TEXT NOT NULL, -- in lower case
    PRIMARY KEY (alert_id, function, ioc, name)
) STRICT;
CREATE INDEX alert_fields_value ON alert_fields (name, value, alert_id);
