-- The alerts that a peer has although its gate excludes them, because an earlier gate admitted them.
CREATE TABLE excluded_alerts (
    alert_id text COLLATE "C" NOT NULL,
    peer     text COLLATE "C" NOT NULL,
    PRIMARY KEY (alert_id, peer)
);
