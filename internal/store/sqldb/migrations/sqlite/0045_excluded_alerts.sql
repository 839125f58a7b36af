-- The alerts that a peer has although its gate excludes them, because an earlier gate admitted them.
CREATE TABLE excluded_alerts (
    alert_id TEXT NOT NULL,
    peer     TEXT NOT NULL,
    PRIMARY KEY (alert_id, peer)
) STRICT;
