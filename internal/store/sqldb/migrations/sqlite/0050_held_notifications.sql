-- A message that its target has rejected is held back until retry_at, and later messages do not wait for it.
ALTER TABLE notifications ADD COLUMN retry_at INTEGER;
-- How often the target has rejected the message.
ALTER TABLE notifications ADD COLUMN rejections INTEGER NOT NULL DEFAULT 0;
-- The recipients of an e-mail that have got the message, one per line.
ALTER TABLE notifications ADD COLUMN accepted_by TEXT NOT NULL DEFAULT '';
CREATE INDEX notifications_held ON notifications (target, retry_at) WHERE done_at IS NULL AND retry_at IS NOT NULL;
