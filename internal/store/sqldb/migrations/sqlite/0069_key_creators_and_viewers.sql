-- The name of the creator of a key, which stays after their removal.
ALTER TABLE api_keys ADD COLUMN created_by_name TEXT NOT NULL DEFAULT '';
UPDATE api_keys SET created_by_name = COALESCE(
    (SELECT p.name FROM people p WHERE api_keys.created_by = 'session ' || p.id),
    (SELECT i.name FROM issuer_people i WHERE api_keys.created_by IN ('session ' || i.subject, 'token ' || i.subject)),
    (SELECT k.name FROM api_keys k WHERE api_keys.created_by IN ('session ' || k.id, 'key ' || k.id)),
    '');

-- Whether a person of the identity provider could not work on alerts at their last sign-in.
ALTER TABLE issuer_people ADD COLUMN is_viewer INTEGER NOT NULL DEFAULT 0;
