-- Further positions at which one peer reads entries that it has passed.
CREATE TABLE log_offers (
    entry_id text COLLATE "C" NOT NULL,
    peer     text COLLATE "C" NOT NULL,
    position bigint NOT NULL,
    PRIMARY KEY (entry_id, peer)
);
CREATE INDEX log_offers_position ON log_offers (peer, position);
ALTER TABLE log_peers ADD COLUMN gaps text NOT NULL DEFAULT '{}';

-- The end of the log before the first timeline of a day moved there.
CREATE TABLE log_moves (
    day      timestamptz NOT NULL PRIMARY KEY,
    position bigint NOT NULL
);

-- The entries that a new site reads at any age. Package logdb has the expressions of these indexes, word for word.
CREATE INDEX site_log_lasting ON site_log (position)
    WHERE (position > 0 AND (about = about_id OR kind = 'erasure')) IS TRUE;

DROP INDEX site_log_unforwarded;
CREATE INDEX site_log_unforwarded ON site_log (about_site,
    (CASE WHEN about = about_id OR kind = 'erasure' OR origin_position = 0 THEN 9000000000000000000
        ELSE origin_position END), id)
    WHERE forward_position = 0 AND about_site <> '';
CREATE INDEX site_log_in_place ON site_log (about_site,
    (CASE WHEN about = about_id OR kind = 'erasure' OR origin_position = 0 THEN 9000000000000000000
        ELSE origin_position END))
    WHERE forward_position <> 0;
