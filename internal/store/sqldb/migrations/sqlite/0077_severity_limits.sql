-- The highest severity that a mute rule hides. Empty: all.
ALTER TABLE mutes ADD COLUMN max_severity TEXT NOT NULL DEFAULT '';
ALTER TABLE peer_mutes ADD COLUMN max_severity TEXT NOT NULL DEFAULT '';

-- A storm has one severity. It is empty until the site has divided a storm that version 0.6.0 has stored.
ALTER TABLE storms ADD COLUMN severity TEXT NOT NULL DEFAULT '';

-- The names of these rules can change: see package rulename. The site names them again in the background.
UPDATE alerts SET rule = 0
    WHERE (status NOT IN ('resolved', 'false_positive') AND muted_by = '' AND
        (status = 'new' AND (origin_status IN ('resolved', 'false_positive') OR retracted_at IS NOT NULL)) IS NOT TRUE)
    IS TRUE AND severity IN ('critical', 'high', 'medium', 'low', 'info') AND rule <> 0 AND
        (lower(title) LIKE '%home%' OR lower(title) LIKE '%users%' OR title LIKE '%:%' OR title LIKE '%-%');
