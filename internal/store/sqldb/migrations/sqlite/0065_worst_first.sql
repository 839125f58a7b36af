-- Waiting notifications and calls go by their severity, and within it the rules take turns: see sqldb.AssignTurns.
ALTER TABLE notifications ADD COLUMN rule TEXT NOT NULL DEFAULT '';
ALTER TABLE notifications ADD COLUMN turn INTEGER NOT NULL DEFAULT 0;
ALTER TABLE notifications ADD COLUMN thread TEXT NOT NULL DEFAULT ''; -- these keep their order
ALTER TABLE notifications ADD COLUMN further INTEGER NOT NULL DEFAULT 0; -- others that it stands for in a summary
CREATE INDEX notifications_rule ON notifications (rule, at, turn);
CREATE INDEX notifications_thread ON notifications (thread) WHERE done_at IS NULL;
CREATE INDEX notifications_next ON notifications (target, rank DESC, turn, id) WHERE done_at IS NULL;
CREATE INDEX notifications_message ON notifications (target, message, rank DESC, turn, id) WHERE done_at IS NULL;
-- With the target first, PostgreSQL reads all its notifications until it has statistics.
DROP INDEX notifications_about;
CREATE UNIQUE INDEX notifications_about ON notifications (about, target);

ALTER TABLE function_calls ADD COLUMN rule TEXT NOT NULL DEFAULT '';
ALTER TABLE function_calls ADD COLUMN turn INTEGER NOT NULL DEFAULT 0;
ALTER TABLE function_calls ADD COLUMN urgency INTEGER NOT NULL DEFAULT 4; -- an older call counts as high
CREATE INDEX function_calls_rule ON function_calls (rule, at, turn);
DROP INDEX function_calls_waiting;
CREATE INDEX function_calls_waiting ON function_calls (function, rank, urgency DESC, turn, due_at)
    WHERE done_at IS NULL;
