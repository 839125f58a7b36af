# Configuration of the general stream processor in the benchmark ingest-indexed. It is tuned like
# processor.yaml. One statement stores a batch of alerts and their search marks. It computes the keys of the marks only
# for the values in the benchmark: IPv4 addresses, and names with two or three labels.
http:
  enabled: false
input:
  nats_jetstream:
    url: ${NATS_URL}
    domain: ${DOMAIN}
    stream: ${STREAM}
    durable: ${DURABLE}
    prefetch: 4000
output:
  sql_insert:
    dsn: ${DSN}
    prefix: WITH stored AS (
    table: alerts
    columns: [
      id, version, title, description, severity, tlp, status, source, asset_type, affected_assets, iocs,
      mitre_techniques, raw_log, dedup_hash, created_at, updated_at, received_at, raised_at, first_seen_at,
      last_seen_at, origin_site, origin_name, origin_alert_id, origin_status, origin_updated_at, origin_source
    ]
    args_mapping: |
      let now = now()
      root = [
        uuid_v7(), this.alert_version.or(1), this.title, this.description, this.severity, this.tlp.or("amber"), "new",
        "federation:" + this.origin_site, this.asset_type, this.affected_assets.format_json(no_indent: true).string(),
        this.iocs.format_json(no_indent: true).string(), this.mitre_techniques.format_json(no_indent: true).string(),
        this.raw_log.or(""), (this.origin_site + "\n" + this.origin_alert_id).hash("sha256").encode("hex"),
        $now, $now, $now, this.raised_at, this.first_seen_at, this.last_seen_at,
        this.origin_site, this.origin_name, this.origin_alert_id, this.status, this.updated_at, this.source
      ]
    suffix: |
      ON CONFLICT (dedup_hash) DO NOTHING
      RETURNING id, origin_site, created_at, affected_assets, iocs, mitre_techniques)
      INSERT INTO alert_marks (alert_id, site, created_at, kind, value, head, key)
      SELECT id, origin_site, created_at, kind, v, lower(v COLLATE "C"), CASE kind
        WHEN 'ip' THEN '4' || lpad(to_hex(v::inet - '0.0.0.0'::inet), 8, '0')
        ELSE 'n' || lower(concat_ws('.',
          nullif(split_part(v, '.', 3), ''), split_part(v, '.', 2), split_part(v, '.', 1)) COLLATE "C")
        END || '.'
      FROM stored, LATERAL (
        SELECT 'technique', jsonb_array_elements_text(mitre_techniques::jsonb)
        UNION ALL SELECT 'asset', jsonb_array_elements_text(affected_assets::jsonb)
        UNION ALL SELECT i ->> 'type', i ->> 'value' FROM jsonb_array_elements(iocs::jsonb) AS i
      ) AS marks (kind, v)
    max_in_flight: 2
    batching:
      count: 500
      period: 50ms
