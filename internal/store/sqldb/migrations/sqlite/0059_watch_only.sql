-- Whether the value is a private address that nobody has confirmed for block lists.
ALTER TABLE indicators ADD COLUMN watch_only INTEGER NOT NULL DEFAULT 0;
ALTER TABLE indicator_listings ADD COLUMN watch_only INTEGER NOT NULL DEFAULT 0;
