-- The site or relay to which the site was last connected.
ALTER TABLE sites ADD COLUMN hub TEXT NOT NULL DEFAULT '';

-- The last change of each link of which the targets were notified.
CREATE TABLE reported_links (
    link        TEXT PRIMARY KEY,
    last_change TEXT NOT NULL -- JSON
) STRICT;
