# Two runners for the releases of the function owner, next to site-a of the compose.yaml in the root of the repository.
# Copy owner.json from `auroramesh functions add owner` to this directory, and let user 65532 read it.
services:
  owner:
    image: runner:dev # see Dockerfile
    command: [owner]
    pull_policy: never
    deploy: {replicas: 2}
    restart: unless-stopped
    init: true # removes the ended children of a killed program
    read_only: true
    tmpfs: ["/tmp:exec,size=256m"] # for the files of a release
    cap_drop: [ALL]
    stop_grace_period: 30s
    environment:
      AURORAMESH_FUNCTION_CREDS: /run/secrets/owner
      AURORAMESH_FUNCTION_URL: tls://nats:4222
    secrets: [owner]

secrets:
  owner: {file: owner.json}

networks:
  default: {name: auroramesh_site-a, external: true}
