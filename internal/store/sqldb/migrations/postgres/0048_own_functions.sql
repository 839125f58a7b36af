-- The functions that the users of a site have written.
CREATE TABLE own_functions (
    name         text COLLATE "C" PRIMARY KEY,
    definition   text NOT NULL, -- JSON
    counts       text NOT NULL, -- JSON
    last_cursor  text NOT NULL,
    next_at      timestamptz, -- of its schedule
    worker       text NOT NULL, -- the replica of invoke that calls it
    worker_until timestamptz
);

-- One row per event and function. Rows stay for some time after the call, so that a repeated event causes no second one.
CREATE TABLE function_calls (
    id       text COLLATE "C" PRIMARY KEY,
    function text COLLATE "C" NOT NULL,
    alert_id text COLLATE "C" NOT NULL, -- empty: the event has no alert
    rank     bigint NOT NULL, -- the lowest is called first
    at       timestamptz NOT NULL,
    due_at   timestamptz NOT NULL,
    failures bigint NOT NULL,
    revision bigint NOT NULL, -- a result counts only if the row has not changed since its call began
    event    text NOT NULL, -- JSON, without the alert
    state    text NOT NULL,
    outcome  text NOT NULL, -- JSON, for a call on demand
    done_at  timestamptz
);
CREATE INDEX function_calls_waiting ON function_calls (function, rank, due_at) WHERE done_at IS NULL;
CREATE INDEX function_calls_done ON function_calls (done_at) WHERE done_at IS NOT NULL;
CREATE INDEX function_calls_alert ON function_calls (alert_id);

CREATE TABLE function_results (
    alert_id text COLLATE "C" NOT NULL,
    function text COLLATE "C" NOT NULL,
    ioc      text COLLATE "C" NOT NULL, -- SHA-256 of the IOC; empty: the result is about the whole alert
    at       timestamptz NOT NULL,
    verdict  text COLLATE "C" NOT NULL, -- the worst level, or empty
    body     text NOT NULL, -- JSON, without the report
    report   text NOT NULL,
    PRIMARY KEY (alert_id, function, ioc)
);
CREATE INDEX function_results_verdict ON function_results (verdict, alert_id);

-- The fields of function_results, for queries.
CREATE TABLE alert_fields (
    alert_id text COLLATE "C" NOT NULL,
    function text COLLATE "C" NOT NULL,
    ioc      text COLLATE "C" NOT NULL,
    name     text COLLATE "C" NOT NULL,
    value    text COLLATE "C" NOT NULL, -- in lower case
    PRIMARY KEY (alert_id, function, ioc, name)
);
CREATE INDEX alert_fields_value ON alert_fields (name, value, alert_id);
