# Configuration of the general stream processor in the benchmark ingest-processor. It is tuned: two batches of 500 are in
# flight, each waits at most 50 ms, and the output computes the arguments with the hash. The benchmark sets the variables.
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
    table: processed
    columns: [id, version, title, description, severity, tlp, status, source, asset_type, affected_assets, iocs, mitre_techniques, dedup_hash, created_at, origin_site, origin_alert_id]
    args_mapping: |
      root = [
        uuid_v7(), this.alert_version.or(1), this.title, this.description, this.severity, this.tlp.or("amber"), "new",
        "federation:" + this.origin_site, this.asset_type, this.affected_assets.format_json(no_indent: true).string(),
        this.iocs.format_json(no_indent: true).string(), this.mitre_techniques.format_json(no_indent: true).string(),
        (this.origin_site + "\n" + this.origin_alert_id).hash("sha256").encode("hex"), this.raised_at, this.origin_site, this.origin_alert_id
      ]
    suffix: ON CONFLICT (dedup_hash) DO NOTHING
    max_in_flight: 2
    batching:
      count: 500
      period: 50ms
