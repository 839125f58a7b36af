#!/bin/sh
# Builds a local image in place of an official one, from Debian packages and Go modules: build.sh IMAGE
# IMAGE is the name in compose.yaml or in the Dockerfile, such as nats:2.15.4-alpine. An image of this name that has
# another origin stays as it is. One that this script made is built again if a recipe or the modules have changed.
set -eu
image=$1
name=${image%%:*}
version=${image#*:}
version=${version%-alpine}
cd "$(dirname "$0")"
root=$(cd ../../.. && pwd)
recipe=$(cat ./* "$root/go.mod" | sha256sum | cut -c 1-16)
if found=$(docker image inspect --format '{{index .Config.Labels "auroramesh.test"}}' "$image" 2>/dev/null); then
	case $found in '' | "$recipe") exit ;; esac
fi
./debian.sh auroramesh-test/debian just wget

context=$(mktemp -d)
trap 'rm -rf "$context"' EXIT
cp ./* "$context"
cd "$root"
case $name in
nats)
	GOBIN=$context go install -ldflags=-w "github.com/nats-io/nats-server/v2@v$version"
	;;
golang)
	cp -a "$(go env GOROOT)" "$context/go"
	rm -rf "$context/go/test"
	GOPROXY="file://$(go env GOMODCACHE)/cache/download,$(go env GOPROXY)" GOMODCACHE="$context/modules" \
		GOFLAGS=-modcacherw go mod download
	mv "$context/modules/cache/download" "$context/proxy"
	rm -rf "$context/modules"
	;;
esac
docker build --quiet --tag "$image" --label "auroramesh.test=$recipe" --build-arg "VERSION=$version" \
	--file "$context/$name.Dockerfile" "$context"
