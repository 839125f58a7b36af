-- The suspension during which a credential was issued: the start of its hold in microseconds since 1970, or 0.
ALTER TABLE people ADD COLUMN issued_in INTEGER NOT NULL DEFAULT 0;
ALTER TABLE api_keys ADD COLUMN issued_in INTEGER NOT NULL DEFAULT 0;
ALTER TABLE issuer_sessions ADD COLUMN issued_in INTEGER NOT NULL DEFAULT 0;
