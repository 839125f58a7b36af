# Two sites with one container each: `auroramesh serve` contains the NATS server and all functions, and uses SQLite. The
# profile site-b adds the second site. `just small-up-site-b` makes site-a the primary, and lets site-b join with an
# invitation. The file .env contains settings for both sites. See docs/setup/containers.md.
name: auroramesh-small

x-site: &site
  image: auroramesh:${AURORAMESH_VERSION:-dev}
  pull_policy: never # the service site-a builds it
  restart: unless-stopped
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 75s # running calls finish within 10 s, and then the NATS server stops
  env_file: [{path: .env, required: false}]
  healthcheck:
    test: ["CMD", "/auroramesh", "probe", "http://127.0.0.1:9100/health/ready"]
    interval: 5s
    timeout: 30s
    start_period: 3m

x-settings: &settings # these variables win over .env
  AURORAMESH_DIR: /var/lib/auroramesh
  # If these are empty, the site uses the values that init or join has written to its site.env.
  FEDERATION_SITE_ID: ""
  FEDERATION_SITE_TIER: ""
  FEDERATION_PRIMARY: ""
  HTTP_LISTEN: 0.0.0.0:8000
  HTTP_AUTH: required
  METRICS_LISTEN: 0.0.0.0:9100
  LOG_FORMAT: json

services:
  site-a:
    <<: *site
    build: . # only here, because the other service uses the same image
    command: [serve, --site, site-a]
    environment:
      <<: *settings
      FEDERATION_SITE_NAME: ${FEDERATION_SITE_NAME:-Site A}
    volumes: ["site-a:/var/lib/auroramesh"]
    ports:
      - "127.0.0.1:${AURORA_API_PORT:-8000}:8000"
      - "7422:7422" # for the other sites, over mutual TLS

  site-b:
    <<: *site
    profiles: [site-b]
    command: [serve, --site, site-b]
    environment:
      <<: *settings
      FEDERATION_SITE_NAME: ${AURORA_SITE_NAME_B:-Site B}
    volumes: ["site-b:/var/lib/auroramesh"]
    ports: ["127.0.0.1:${AURORA_API_PORT_B:-8002}:8000"]

volumes: # each contains the keys and the data of a site
  site-a:
  site-b:
