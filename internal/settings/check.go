package settings

import (
	"log/slog"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/auroramesh/auroramesh/internal/admin/claimrole"
	"github.com/auroramesh/auroramesh/internal/admin/oidc"
	"github.com/auroramesh/auroramesh/internal/alert/assignment"
	"github.com/auroramesh/auroramesh/internal/kit/redact"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// check adds an invalid field for each setting with an invalid value. A variable that could not be parsed is already in
// the list and has its zero value here, so check does not add it again.
func (s Settings) check(wrong *fault.Fields) {
	add := func(field, value string) {
		v := variable(field)
		for _, f := range *wrong {
			if f.Name == v.Name {
				return
			}
		}
		wrong.Add(v.Name, value, v.Allowed)
	}
	if !s.Closers().Valid() {
		add("PeersMayClose", s.PeersMayClose)
	}
	if !federation.SiteID(s.SiteID).Valid() {
		add("SiteID", s.SiteID)
	}
	if len([]rune(s.SiteName)) > federation.MaxSiteName || strings.ContainsRune(s.SiteName, 0) ||
		!utf8.ValidString(s.SiteName) {
		add("SiteName", s.SiteName)
	}
	if !federation.Tier(s.SiteTier).Valid() {
		add("SiteTier", s.SiteTier)
	}
	if s.Primary != "" && !federation.SiteID(s.Primary).Valid() {
		add("Primary", s.Primary)
	}
	// Each value must exceed the previous one. Values that are out of range are skipped in this comparison, so that one
	// mistake is reported once.
	previous := 0
	for _, v := range []struct {
		field         string
		seconds, most int
	}{
		{"HeartbeatSeconds", s.HeartbeatSeconds, 3600}, {"DegradedSeconds", s.DegradedSeconds, 86_400},
		{"DownSeconds", s.DownSeconds, 604_800},
	} {
		inRange := 1 <= v.seconds && v.seconds <= v.most
		if !inRange || v.seconds <= previous {
			add(v.field, strconv.Itoa(v.seconds))
		}
		if inRange {
			previous = v.seconds
		}
	}
	for _, v := range []struct {
		field              string
		value, least, most int
	}{
		{"ReconcileSeconds", s.ReconcileSeconds, 5, 3600}, {"BackfillHours", s.BackfillHours, 1, federation.MaxBackfillHours},
		{"BacklogMessages", s.BacklogMessages, 100, 100_000_000}, {"BacklogMegabytes", s.BacklogMegabytes, 16, 1 << 20},
		{"BacklogHours", s.BacklogHours, 1, 8760}, {"StalledSeconds", s.StalledSeconds, 5, 3600},
		{"HTTPRate", s.HTTPRate, 0, 100_000}, {"SessionHours", s.SessionHours, 1, 720},
		{"DatabaseMaxOpen", s.DatabaseMaxOpen, 2, 1000}, {"DatabaseMaxIdle", s.DatabaseMaxIdle, 0, 1000},
		{"DatabaseLifetimeSeconds", s.DatabaseLifetimeSeconds, 1, 86_400},
		{"DatabaseIdleSeconds", s.DatabaseIdleSeconds, 1, 86_400},
		{"DatabaseStatementSeconds", s.DatabaseStatementSeconds, 1, 3600},
		{"DatabaseLockSeconds", s.DatabaseLockSeconds, 1, 3600},
	} {
		if v.value < v.least || v.value > v.most {
			add(v.field, strconv.Itoa(v.value))
		}
	}
	checkAlertDays := func(field string, d int) {
		if d != 0 && (d < 0 || d > maxRetention || d*24 < s.BackfillHours+24) {
			add(field, strconv.Itoa(d))
		}
	}
	checkAlertDays("RetentionAlertsDays", s.RetentionAlertsDays)
	checkAlertDays("RetentionPeerDays", s.RetentionPeerDays)
	if d := s.RetentionAuditDays; d != 0 && (d < 30 || d > maxRetention) {
		add("RetentionAuditDays", strconv.Itoa(d))
	}
	if s.FilesMaxMB < 0 || s.FilesMaxMB > 1_000_000_000 {
		add("FilesMaxMB", strconv.Itoa(s.FilesMaxMB))
	}
	if d := s.RetentionHistoryDays; d != 0 && (d < 90 || d > maxRetention) {
		add("RetentionHistoryDays", strconv.Itoa(d))
	}
	if d := s.RetentionRefusedDays; d < 0 || d > maxRetention {
		add("RetentionRefusedDays", strconv.Itoa(d))
	}
	if !federation.ParseSeverity(s.MinSeverity).Valid() {
		add("MinSeverity", s.MinSeverity)
	}
	if s.PolicyPublisher != "" && !federation.SiteID(s.PolicyPublisher).Valid() {
		add("PolicyPublisher", s.PolicyPublisher)
	}
	if slices.ContainsFunc(assignment.Cover(s.CoveredBy).Sites(), func(id federation.SiteID) bool { return !id.Valid() }) {
		add("CoveredBy", s.CoveredBy)
	}
	if !federation.Exchange(s.Exchange).Valid() {
		add("Exchange", s.Exchange)
	}
	if !validAddress(s.HTTPListen) {
		add("HTTPListen", s.HTTPListen)
	}
	switch {
	case !access.Mode(s.HTTPAuth).Valid():
		add("HTTPAuth", s.HTTPAuth)
	case access.Mode(s.HTTPAuth).NeedsLoopback() && validAddress(s.HTTPListen) && !Loopback(s.HTTPListen):
		wrong.Add("HTTP_LISTEN", s.HTTPListen, "a loopback address such as 127.0.0.1:8000, because the API accepts "+
			"requests without a key; for another address set HTTP_AUTH=required and create a key with auroramesh api-key "+
			"create, or set HTTP_AUTH=insecure if something else protects the API")
	}
	if s.HTTPCert == "" && s.HTTPKey != "" {
		add("HTTPCert", "")
	}
	if s.HTTPKey == "" && s.HTTPCert != "" {
		add("HTTPKey", "")
	}
	if s.NATSCreds != "" && s.NATSNkey != "" {
		wrong.Add("NATS_NKEY", s.NATSNkey, "no value if NATS_CREDS is set: only one of the two can apply")
	}
	if _, ok := networks(s.HTTPProxies); !ok {
		add("HTTPProxies", s.HTTPProxies)
	}
	for part := range strings.SplitSeq(s.IngestHome, ",") {
		if s.IngestHome != "" && !new(sensor.Options).AddHome(part) {
			add("IngestHome", s.IngestHome)
			break
		}
	}
	if s.OIDCIssuer != "" && (!oidc.ValidURL(s.OIDCIssuer) || s.HTTPAuth != string(access.Required)) {
		add("OIDCIssuer", redact.Secrets(s.OIDCIssuer))
	}
	if _, err := claimrole.Parse(s.OIDCRoles); s.OIDCRoles != "" && (err != nil || s.OIDCIssuer == "") {
		add("OIDCRoles", s.OIDCRoles)
	}
	if (s.OIDCIssuer == "") != (s.OIDCAudience == "") && (s.OIDCRoles == "" || s.OIDCClient == "") {
		add("OIDCAudience", s.OIDCAudience)
	}
	if s.OIDCClient != "" && s.OIDCIssuer == "" || s.OIDCClient == "" && s.OIDCRedirect != "" {
		add("OIDCClient", s.OIDCClient)
	}
	if s.OIDCScopes != "" && (s.OIDCClient == "" || !validScopes(s.OIDCScopes)) {
		add("OIDCScopes", s.OIDCScopes)
	}
	if s.OIDCClient == "" && s.OIDCSecret != "" {
		add("OIDCSecret", redacted)
	}
	if s.OIDCClient != "" && (!oidc.ValidURL(s.OIDCRedirect) || !strings.HasSuffix(s.OIDCRedirect, "/sign-in/callback")) {
		add("OIDCRedirect", redact.Secrets(s.OIDCRedirect))
	}
	if utf8.RuneCountInString(s.OIDCPrefix) > 128 || strings.ContainsFunc(s.OIDCPrefix, unicode.IsSpace) {
		add("OIDCPrefix", s.OIDCPrefix)
	}
	if s.TracesEndpoint != "" && !validHTTP(s.TracesEndpoint) {
		add("TracesEndpoint", redact.Secrets(s.TracesEndpoint))
	}
	if s.ProfileListen != "" && (!validAddress(s.ProfileListen) || !Loopback(s.ProfileListen)) {
		add("ProfileListen", s.ProfileListen)
	}
	if s.MetricsListen != "" && !validAddress(s.MetricsListen) {
		add("MetricsListen", s.MetricsListen)
	}
	if !validNATS(s.NATSURL) {
		add("NATSURL", redact.Secrets(s.NATSURL))
	}
	if strings.ContainsAny(s.Machine, ", ") || !utf8.ValidString(s.Machine) {
		add("Machine", s.Machine)
	}
	if !slices.Contains([]int{0, 1, 3, 5}, s.Replicas) {
		add("Replicas", strconv.Itoa(s.Replicas))
	}
	empty := func(path string) bool { return strings.TrimSpace(path) == "" }
	if s.CertFiles != "" && slices.ContainsFunc(strings.Split(s.CertFiles, ","), empty) {
		add("CertFiles", s.CertFiles)
	}
	if !validDatabase(s.DatabaseURL) {
		add("DatabaseURL", redact.Secrets(s.DatabaseURL))
	}
	var level slog.Level
	if level.UnmarshalText([]byte(s.LogLevel)) != nil || strings.ContainsAny(s.LogLevel, "+-") {
		add("LogLevel", s.LogLevel)
	}
	if s.LogFormat != "text" && s.LogFormat != "json" {
		add("LogFormat", s.LogFormat)
	}
}

// maxRetention is the longest retention time in days, unless data is never deleted.
const maxRetention = 36_500

// validAddress reports whether addr has the form HOST:PORT with a numeric port.
func validAddress(addr string) bool {
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}
	n, err := strconv.Atoi(port)
	return err == nil && n >= 0 && n <= 65535
}

// networks parses a comma-separated list of addresses and networks. It rejects a network that contains all addresses.
func networks(list string) (all []netip.Prefix, ok bool) {
	if list == "" {
		return nil, true
	}
	for item := range strings.SplitSeq(list, ",") {
		item = strings.TrimSpace(item)
		network, err := netip.ParsePrefix(item)
		if ip, isIP := netip.ParseAddr(item); isIP == nil && ip.Zone() == "" {
			network, err = netip.PrefixFrom(ip.Unmap(), ip.Unmap().BitLen()), nil
		}
		if err != nil || network.Bits() == 0 {
			return nil, false
		}
		all = append(all, network.Masked())
	}
	return all, true
}

// validScopes reports whether a list contains at least one scope and only characters that section 3.3 of RFC 6749
// allows.
func validScopes(list string) bool {
	invalid := func(r rune) bool { return r < ' ' || r > '~' || r == '"' || r == '\\' }
	return strings.TrimSpace(list) != "" && !strings.ContainsFunc(list, invalid)
}

// Loopback reports whether the address HOST:PORT can be reached only from this machine.
func Loopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}
	ip, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && ip.Unmap().IsLoopback()
}

// validHTTP reports whether s is the URL of an HTTP server.
func validHTTP(s string) bool {
	u, err := url.Parse(s)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != ""
}

// validNATS reports whether every item of a comma-separated list is an address that the NATS client accepts.
func validNATS(list string) bool {
	for server := range strings.SplitSeq(list, ",") {
		server = strings.TrimSpace(server)
		if !strings.Contains(server, "://") {
			server = "nats://" + server
		}
		u, err := url.Parse(server)
		if err != nil || u.Hostname() == "" || !slices.Contains([]string{"nats", "tls", "ws", "wss"}, u.Scheme) {
			return false
		}
	}
	return true
}

// validDatabase reports whether dsn starts with a supported scheme. The rest is checked when the database is opened.
func validDatabase(dsn string) bool {
	for _, kind := range []string{"sqlite:", "postgres://", "postgresql://"} {
		if rest, ok := strings.CutPrefix(dsn, kind); ok {
			return strings.TrimSpace(rest) != ""
		}
	}
	return false
}
