#!/usr/bin/env bash
# Makes a release: infra/release/release.sh VERSION [SOURCE]. SOURCE is a directory with the source of the version to
# release, by default this one. The result is in dist/:
#   auroramesh_VERSION_OS_ARCH     static binaries
#   auroramesh_VERSION_ARCH.deb    packages for Linux, and the same as .rpm
#   auroramesh_VERSION.cdx.json    software bill of materials in the CycloneDX format
#   SHA256SUMS                     checksums of all of them
# DIST names another directory for the result. PLATFORMS and FORMATS limit it, for tests.
# Go downloads the version of itself that the Dockerfile names. TOOLCHAIN=local uses the installed one instead.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
version=${1:?usage: release.sh VERSION [SOURCE]}
source=$(cd "${2:-$here/../..}" && pwd)
dist=${DIST:-$here/../../dist}
platforms=${PLATFORMS:-linux/amd64 linux/arm64 darwin/arm64 windows/amd64}
formats=${FORMATS:-deb rpm}

# nfpm needs neither dpkg nor rpmbuild. cyclonedx-gomod reads the module list that Go stores in each binary; syft does the
# same for Go, but its scanners for other languages take many minutes to compile on two cores.
nfpm=github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0
sbom=github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@v1.10.0

rm -rf "$dist"
mkdir -p "$dist"
dist=$(cd "$dist" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
GOTOOLCHAIN=${TOOLCHAIN:-$("$here/go-version.sh")}
export CGO_ENABLED=0 GOTOOLCHAIN
cd "$source"

# build OUTPUT PACKAGE builds a program for $GOOS and $GOARCH.
build() {
	go build -trimpath -ldflags "-s -w -X main.version=$version" -o "$1" "$2"
}

# tree DIR BINARY writes the files of the Linux package to DIR.
tree() {
	local lib=$1/usr/lib share=$1/usr/share/auroramesh unit
	install -D -m 755 "$2" "$1/usr/bin/auroramesh"
	# Debian's nats-server is too old. This one is not in the PATH, so both can be installed.
	mkdir -p "$lib/auroramesh"
	build "$lib/auroramesh/nats-server" github.com/nats-io/nats-server/v2
	install -D -m 644 -t "$lib/auroramesh/functions" infra/systemd/functions/*.env
	install -D -m 644 -t "$lib/systemd/system" infra/systemd/*.service infra/systemd/auroramesh.target
	install -D -m 644 -t "$lib/systemd/system/auroramesh@heartbeat.service.d" infra/systemd/last-to-stop.conf
	for unit in $(grep -o 'auroramesh@[a-z]*' infra/systemd/site-directory.conf); do
		install -D -m 644 -t "$lib/systemd/system/$unit.service.d" infra/systemd/site-directory.conf
	done
	for unit in "$lib"/systemd/system/*.service; do
		sed -i -e 's|/usr/local/bin/auroramesh|/usr/bin/auroramesh|' \
			-e 's|/usr/local/bin/nats-server|/usr/lib/auroramesh/nats-server|' \
			-e 's|^EnvironmentFile=-/etc/auroramesh/functions/|EnvironmentFile=-/usr/lib/auroramesh/functions/%i.env\n&|' "$unit"
	done
	install -D -m 644 "$here/sysusers.conf" "$lib/sysusers.d/auroramesh.conf"
	install -D -m 644 -t "$share/nats" infra/nats/*.conf
	install -D -m 644 -t "$share/prometheus" infra/prometheus/{prometheus.yml,rules.yaml,functions.json,sites.json}
	install -D -m 644 -t "$share/grafana" infra/grafana/*.json
	install -D -m 644 LICENSE "$1/usr/share/doc/auroramesh/copyright"
}

for platform in $platforms; do
	export GOOS=${platform%/*} GOARCH=${platform#*/}
	binary=$dist/auroramesh_${version}_${GOOS}_$GOARCH
	[ "$GOOS" != windows ] || binary+=.exe
	echo "building $(basename "$binary")"
	build "$binary" ./cmd/auroramesh
	[ "$GOOS" = linux ] || continue
	tree "$work/$GOARCH" "$binary"
	for format in $formats; do
		(
			cd "$here"
			unset GOOS
			arch=$GOARCH
			unset GOARCH
			VERSION=$version ARCH=$arch TREE=$work/$arch go run "$nfpm" package --packager "$format" --target "$dist/auroramesh_${version}_$arch.$format"
		)
	done
done
unset GOOS GOARCH
first=("$dist"/auroramesh_"$version"_linux_*)
go run "$sbom" bin -json -version "$version" -output "$dist/auroramesh_$version.cdx.json" "${first[0]}"
cd "$dist"
sha256sum -- * >"$work/SHA256SUMS"
mv "$work/SHA256SUMS" .
