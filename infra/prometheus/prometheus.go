// Package prometheus contains the scrape configuration and the alert rules for deployments. Tests use the same files.
package prometheus

import _ "embed"

// Config contains the scrape configuration for sites that run with `auroramesh serve`.
//
//go:embed prometheus.yml
var Config string

// Rules contains the alert rules.
//
//go:embed rules.yaml
var Rules string
