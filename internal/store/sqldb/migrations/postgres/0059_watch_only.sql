-- Whether the value is a private address that nobody has confirmed for block lists.
ALTER TABLE indicators ADD COLUMN watch_only boolean NOT NULL DEFAULT false;
ALTER TABLE indicator_listings ADD COLUMN watch_only boolean NOT NULL DEFAULT false;
