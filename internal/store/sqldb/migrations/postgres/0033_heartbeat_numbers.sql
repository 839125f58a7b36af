-- With these, a heartbeat that somebody sends again is recognised after any time.
ALTER TABLE sites ADD COLUMN heartbeats     bigint NOT NULL DEFAULT 0; -- highest number of a heartbeat
ALTER TABLE sites ADD COLUMN newest_sent_at timestamptz; -- NULL: heartbeat_sent_at
