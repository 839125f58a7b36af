# The package for Debian and RPM systems. release.sh sets the variables.
name: auroramesh
arch: ${ARCH}
version: ${VERSION}
section: net
maintainer: The auroramesh authors
homepage: https://github.com/auroramesh/auroramesh
license: Apache-2.0
description: |
  Connects the security operations centres of an organisation.
  Contains the functions of a site, a NATS server, and the configuration
  for systemd, Prometheus and Grafana.
depends: [systemd]
# A tree contains its directories. Those of other packages, such as /usr/bin, must not be in an RPM package.
contents:
  - {src: "${TREE}/usr/bin/auroramesh", dst: /usr/bin/auroramesh, expand: true}
  - {src: "${TREE}/usr/lib/auroramesh", dst: /usr/lib/auroramesh, type: tree, expand: true}
  - {src: "${TREE}/usr/lib/systemd/system/auroramesh*", dst: /usr/lib/systemd/system, expand: true}
  - {dst: /usr/lib/systemd/system/auroramesh@authority.service.d, type: dir}
  - {dst: /usr/lib/systemd/system/auroramesh@heartbeat.service.d, type: dir}
  - {dst: /usr/lib/systemd/system/auroramesh@hubs.service.d, type: dir}
  - {dst: /usr/lib/systemd/system/auroramesh@renewal.service.d, type: dir}
  - {src: "${TREE}/usr/lib/sysusers.d/auroramesh.conf", dst: /usr/lib/sysusers.d/auroramesh.conf, expand: true}
  - {src: "${TREE}/usr/share/auroramesh", dst: /usr/share/auroramesh, type: tree, expand: true}
  - {src: "${TREE}/usr/share/doc/auroramesh", dst: /usr/share/doc/auroramesh, type: tree, expand: true}
scripts:
  postinstall: postinstall.sh
  preremove: preremove.sh
  postremove: postremove.sh
