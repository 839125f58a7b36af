-- The erasures that this site knows. They outlive their alerts and cases, so that the content cannot return.
CREATE TABLE erasures (
    id         text COLLATE "C" PRIMARY KEY, -- of the entry in the site log
    about      text COLLATE "C" NOT NULL,
    at         timestamptz NOT NULL,
    target     text COLLATE "C" NOT NULL, -- empty until this site has obeyed the erasure
    match_key  text COLLATE "C" NOT NULL, -- of an erased local alert
    first_at   timestamptz, -- when this site first searched its streams for the content
    checked_at timestamptz, -- when it did so last
    due_at     timestamptz -- when it does so again
);
CREATE INDEX erasures_about ON erasures (about);
CREATE INDEX erasures_match ON erasures (match_key) WHERE match_key <> '';
CREATE INDEX erasures_due ON erasures (due_at) WHERE due_at IS NOT NULL;

-- Version 0.2.0 stores erasures of its peers as entries of an unknown kind.
INSERT INTO erasures (id, about, at, target, match_key, due_at)
SELECT id, about, at, '', '', at FROM site_log WHERE kind = 'erasure';

-- Retention keeps the alerts of cases. The last 36 characters are the ID of a local alert.
CREATE INDEX case_alerts_id ON case_alerts (substr(about, length(about) - 35));
CREATE INDEX alerts_closed_at_origin ON alerts (updated_at, id)
    WHERE status = 'new' AND origin_status IN ('resolved', 'false_positive');
