-- Notifications for targets outside the mesh, such as a chat. Rows stay for some time after the delivery, so that a
-- target gets only one notification about the same thing.
CREATE TABLE notifications (
    id      INTEGER PRIMARY KEY AUTOINCREMENT NOT NULL,
    target  TEXT    NOT NULL, -- its name in the file NOTIFY_FILE
    about   TEXT    NOT NULL,
    kind    TEXT    NOT NULL,
    label   TEXT    NOT NULL, -- the severity of an alert, or the status of a link
    rank    INTEGER NOT NULL, -- a message lists the highest first
    at      INTEGER NOT NULL,
    body    TEXT    NOT NULL, -- JSON
    message TEXT    NOT NULL, -- the message that contains it; empty: none yet
    done_at INTEGER           -- when it was delivered, or dropped after the last attempt
) STRICT;
CREATE UNIQUE INDEX notifications_about ON notifications (target, about);
CREATE INDEX notifications_pending ON notifications (target, id) WHERE done_at IS NULL;
CREATE INDEX notifications_done ON notifications (done_at) WHERE done_at IS NOT NULL;

CREATE TABLE notification_targets (
    target TEXT PRIMARY KEY NOT NULL,
    state  TEXT NOT NULL -- JSON
) STRICT;
