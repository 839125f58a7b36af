-- Each version of an own function that has handled or raised an alert.
CREATE TABLE function_versions (
    alert_id text COLLATE "C" NOT NULL,
    version  text COLLATE "C" NOT NULL, -- NAME@VERSION, in lower case
    PRIMARY KEY (alert_id, version)
);
CREATE INDEX function_versions_version ON function_versions (version, alert_id);
