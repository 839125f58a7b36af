# Common commands. `just` lists them.

# Run two sites in one process.
demo *args:
    go run ./cmd/auroramesh demo {{args}}

# Simulate an attack at site-b of the demo.
simulate scenario="c2-beacon":
    go run ./cmd/auroramesh simulate --api-base http://localhost:8002 --scenario {{scenario}}

build:
    go build -trimpath -o bin/auroramesh ./cmd/auroramesh

export AURORA_UID := `id -u`
export AURORA_GID := `id -g`

# Run site A in containers, one per function, and print its address and API key (docs/setup/containers.md).
stack-up:
    @infra/compose/stack.sh prepare site-a
    docker compose up --detach --build --wait $(infra/compose/stack.sh scale)
    @infra/compose/stack.sh show site-a

# Run both sites in containers.
stack-up-site-b:
    @infra/compose/stack.sh prepare site-a site-b
    docker compose --profile site-b up --detach --build --wait $(COMPOSE_PROFILES=site-b infra/compose/stack.sh scale)
    @infra/compose/stack.sh show site-a site-b

# Stop both sites and keep their data.
stack-down:
    #!/bin/sh -eu
    docker compose --profile site-b down && exit
    # Docker 20.10 can fail to remove an empty network until it restarts (moby/moby#43286).
    left=$(docker compose --profile site-b ps --all --quiet)
    [ -z "$left" ]
    echo "All containers are removed. The next start uses the remaining networks again."

# Upgrade site A to this checkout. A new process of each function starts before the old one stops.
stack-upgrade: (upgrade "" "migrate")

# Upgrade both sites.
stack-upgrade-site-b: (upgrade "site-b" "migrate" "migrate-b")

[private]
upgrade $COMPOSE_PROFILES *migrations:
    #!/bin/sh -eu
    docker compose build
    for m in {{migrations}}; do docker compose run --rm "$m"; done
    # The port of a gateway can only have one process, so the last command replaces the gateways.
    functions=$(docker compose config --services | grep -Ev '^(nats|postgres|migrate|gateway)(-b)?$')
    scale=$(infra/compose/stack.sh scale)
    docker compose up --detach --wait --no-deps --no-recreate $(printf -- '--scale %s=2 ' $functions) $scale $functions
    docker compose up --detach --wait $scale

# Migrate the database of site A. stack-up does it too.
migrate:
    @infra/compose/stack.sh prepare site-a
    docker compose run --rm migrate
    @infra/compose/stack.sh show site-a

# Migrate the database of site B. stack-up-site-b does it too.
migrate-site-b:
    @infra/compose/stack.sh prepare site-a site-b
    docker compose --profile site-b run --rm migrate-b
    @infra/compose/stack.sh show site-b

# Run site A in a single container, and print its address and API key. It also upgrades the site to this checkout.
small-up:
    @infra/compose/stack.sh small-up site-a

# Run both sites in one container each.
small-up-site-b:
    @infra/compose/stack.sh small-up site-a site-b

# Stop both of these containers and keep their data.
small-down:
    docker compose --file compose.small.yaml --profile site-b down

test:
    go test ./...

# Run all tests with the race detector. The tests fail if a program that they need is missing.
test-all:
    AURORAMESH_LONG=1 AURORAMESH_TEST_REQUIRE=all go test -race -timeout 30m ./...

# Run the fault suite: three sites, and random faults from a seed (e2e/faults/doc_test.go).
faults for="5m" seed="":
    AURORAMESH_FAULTS=1 AURORAMESH_FAULTS_FOR={{for}} AURORAMESH_FAULTS_SEED={{seed}} go test -v -count=1 -timeout 2h ./e2e/faults

# Test two deployed sites without containers, with two processes per function.
deployed:
    AURORAMESH_DEPLOYED=1 go test -v -count=1 ./e2e/deployed

# Take pictures of every console page, light and dark, in three sizes.
screenshots dir="screenshots":
    AURORAMESH_SCREENSHOTS={{absolute_path(dir)}} go test -v -count=1 -timeout 15m -run Screenshots ./e2e/console

# Test the console with 100 sites and 100,000 alerts.
console-load:
    AURORAMESH_CONSOLE_LOAD=1 go test -v -count=1 -timeout 20m -run Hundred ./e2e/console

# Run the benchmarks (docs/design/performance.md). `just bench query-64 --rounds 9` measures one workload.
bench *args:
    go run ./cmd/auroramesh bench {{args}}

lint:
    golangci-lint run ./...

fmt:
    gofmt -w .

# Write the generated parts of the documentation.
generate:
    go test ./internal/settings -update
    go test ./internal/source/sensor -run Documented -update
    go test ./infra/deploy -update
    go test ./app/demo -run Documentation -update

# Run the standard checks, or the steps with these names (CONTRIBUTING.md).
ci *steps:
    bash .ci/run {{steps}}

# Build a release in dist/: binaries, packages, checksums and a software bill of materials (docs/setup/install.md).
release version:
    infra/release/release.sh {{version}}
