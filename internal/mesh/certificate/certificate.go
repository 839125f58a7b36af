// Package certificate reports when the certificates of a site expire. It reads the files on every call, so that it sees
// a renewed certificate immediately.
package certificate

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Warn is the remaining validity below which [Files.Warnings] warns of a certificate.
const Warn = 30 * 24 * time.Hour

// Files lists the paths of certificate files in PEM. It is also a Prometheus collector that reports their expiry times.
type Files []string

// Split parses comma-separated lists of paths. It ignores empty and repeated paths.
func Split(lists ...string) Files {
	var files Files
	for path := range strings.SplitSeq(strings.Join(lists, ","), ",") {
		if path = strings.TrimSpace(path); path != "" && !slices.Contains(files, path) {
			files = append(files, path)
		}
	}
	return files
}

// Expiry returns the earliest expiry time of the certificates in a PEM file.
func Expiry(path string) (time.Time, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return time.Time{}, fmt.Errorf("reading a certificate: %w", err)
	}
	return earliestExpiry(data)
}

// earliestExpiry returns the earliest expiry time of the certificates in PEM data. It ignores other PEM blocks.
func earliestExpiry(data []byte) (earliest time.Time, err error) {
	for {
		var block *pem.Block
		if block, data = pem.Decode(data); block == nil {
			break
		}
		if block.Type != "CERTIFICATE" {
			continue
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return time.Time{}, fmt.Errorf("reading a certificate: %w", err)
		}
		if earliest.IsZero() || cert.NotAfter.Before(earliest) {
			earliest = cert.NotAfter
		}
	}
	if earliest.IsZero() {
		return earliest, errors.New("the file contains no certificate in PEM")
	}
	return earliest, nil
}

// Warnings returns a warning for each file that cannot be read, or whose certificate has expired or expires within
// [Warn].
func (f Files) Warnings(now time.Time) []string {
	var warnings []string
	for _, path := range f {
		end, err := Expiry(path)
		switch left := end.Sub(now); {
		case err != nil:
			warnings = append(warnings, fmt.Sprintf("%s cannot be read: %v", path, err))
		case left <= 0:
			warnings = append(warnings, fmt.Sprintf("%s expired at %s", path, end.UTC().Format(time.RFC3339)))
		case left < Warn:
			warnings = append(warnings, fmt.Sprintf("%s expires in %d days, at %s",
				path, int(left.Hours()/24), end.UTC().Format(time.RFC3339)))
		}
	}
	return warnings
}

var expiry = prometheus.NewDesc("aurora_certificate_expiry_timestamp_seconds",
	"When the certificate in a file expires, in seconds since 1970. If there are several, the first one counts. 0 if the file cannot be read.",
	[]string{"file"}, nil)

// Describe implements [prometheus.Collector].
func (f Files) Describe(ch chan<- *prometheus.Desc) { ch <- expiry }

// Collect implements [prometheus.Collector].
func (f Files) Collect(ch chan<- prometheus.Metric) {
	for _, path := range f {
		at := 0.0
		if end, err := Expiry(path); err == nil {
			at = float64(end.Unix())
		}
		ch <- prometheus.MustNewConstMetric(expiry, prometheus.GaugeValue, at, path)
	}
}
