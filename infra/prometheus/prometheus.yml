# Scrapes the sites in sites.json, which run with `auroramesh serve`. With one process per function, change the last line
# to functions*.json for the systemd units, or to compose.json. See docs/operate/monitoring.md.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - rules.yaml

scrape_configs:
  - job_name: auroramesh
    # The rules group by the labels site and function. The metrics have them too, and keep theirs.
    honor_labels: true
    file_sd_configs:
      - files: [sites*.json]
