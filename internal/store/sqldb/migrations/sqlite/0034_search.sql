-- A search reads the newest alerts of one site with a value, without sorting all of them.
DROP INDEX alert_marks_head;
CREATE INDEX alert_marks_head ON alert_marks (head, site, created_at);
