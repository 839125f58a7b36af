-- The site or relay to which the site was last connected.
ALTER TABLE sites ADD COLUMN hub text NOT NULL DEFAULT '';

-- The last change of each link of which the targets were notified.
CREATE TABLE reported_links (
    link        text PRIMARY KEY,
    last_change text NOT NULL -- JSON
);
