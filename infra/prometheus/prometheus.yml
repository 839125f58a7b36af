# Scrapes the functions of a site. functions.json has those of one machine that run as the systemd units in
# infra/systemd. For containers use compose.json. docs/operate/monitoring.md describes how to add a further site.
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
      - files: [functions*.json]
