-- Notifications for targets outside the mesh, such as a chat. Rows stay for some time after the delivery, so that a
-- target gets only one notification about the same thing.
CREATE TABLE notifications (
    id      bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    target  text COLLATE "C" NOT NULL, -- its name in the file NOTIFY_FILE
    about   text COLLATE "C" NOT NULL,
    kind    text COLLATE "C" NOT NULL,
    label   text COLLATE "C" NOT NULL, -- the severity of an alert, or the status of a link
    rank    bigint      NOT NULL, -- a message lists the highest first
    at      timestamptz NOT NULL,
    body    text        NOT NULL, -- JSON
    message text COLLATE "C" NOT NULL, -- the message that contains it; empty: none yet
    done_at timestamptz -- when it was delivered, or dropped after the last attempt
);
CREATE UNIQUE INDEX notifications_about ON notifications (target, about);
CREATE INDEX notifications_pending ON notifications (target, id) WHERE done_at IS NULL;
CREATE INDEX notifications_done ON notifications (done_at) WHERE done_at IS NOT NULL;

CREATE TABLE notification_targets (
    target text COLLATE "C" PRIMARY KEY,
    state  text NOT NULL -- JSON
);
