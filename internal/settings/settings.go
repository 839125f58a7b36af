// Package settings reads the settings of a site from environment variables. [Settings] declares each variable with its
// default, its accepted values and a description. The error for an invalid value contains the variable, the value and
// the accepted values.
package settings

import (
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"time"

	"github.com/caarlos0/env/v11"

	"github.com/auroramesh/auroramesh/internal/alert/assignment"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Settings contains the settings of a site.
type Settings struct {
	Enabled  bool   `env:"FEDERATION_ENABLED" envDefault:"true" example:"false" allowed:"true or false" help:"Join the mesh. With false, the site works alone: it sends no heartbeats and exchanges no alerts."`
	SiteID   string `env:"FEDERATION_SITE_ID" envDefault:"site-a" example:"berlin" allowed:"1 to 63 of a-z, 0-9 and '-', the first not '-'" help:"ID of this site, unique in the mesh."`
	SiteName string `env:"FEDERATION_SITE_NAME" example:"Berlin" allowed:"at most 128 characters, in UTF-8" help:"Display name of this site. Default: the site ID."`
	SiteTier string `env:"FEDERATION_SITE_TIER" envDefault:"secondary" example:"primary" allowed:"primary or secondary" help:"Role of this site. The secondary sites connect to the primary one."`
	Primary  string `env:"FEDERATION_PRIMARY" example:"site-a" allowed:"1 to 63 of a-z, 0-9 and '-', the first not '-'" help:"ID of the primary site. The site reports every other site that claims to be the primary. Default: the site accepts any primary."`

	Dir         string `env:"AURORAMESH_DIR" local:"true" example:"/etc/auroramesh" allowed:"the path of a directory" help:"Directory of the site. Commands read the settings in its site.env, and the site renews its certificate there. Default: /etc/auroramesh if it exists, or else auroramesh/site in the configuration directory of the user."`
	IdentityDir string `env:"FEDERATION_IDENTITY_DIR" local:"true" envDefault:"data/identity" example:"/etc/auroramesh" allowed:"the path of a directory" help:"Directory of the private key for signing messages to other sites. The site creates the key if it does not exist. All processes of the site need the same key. Protect it from other readers."`

	HeartbeatSeconds int    `env:"FEDERATION_HEARTBEAT_INTERVAL_SECONDS" envDefault:"15" allowed:"a whole number from 1 to 3600" help:"Interval between heartbeats, in seconds."`
	DegradedSeconds  int    `env:"FEDERATION_DEGRADED_AFTER_SECONDS" envDefault:"45" allowed:"a whole number from 1 to 86400, greater than FEDERATION_HEARTBEAT_INTERVAL_SECONDS" help:"Time without a heartbeat after which a link and a site are degraded, in seconds."`
	DownSeconds      int    `env:"FEDERATION_DOWN_AFTER_SECONDS" envDefault:"120" allowed:"a whole number from 1 to 604800, greater than FEDERATION_DEGRADED_AFTER_SECONDS" help:"Time without a heartbeat after which a link is down and a site offline, in seconds."`
	Exchange         string `env:"FEDERATION_EXCHANGE" envDefault:"direct" example:"relay" allowed:"direct, relay or hub" help:"How alerts reach the other sites. direct: each site gets them from each other site. relay: the primary forwards them between the sites in this mode, if it is in this mode too. hub means the same as relay, and is the name that the site reports."`
	MinSeverity      string `env:"FEDERATION_FEDERATE_MIN_SEVERITY" envDefault:"high" example:"critical" allowed:"critical, high, medium, low or info" help:"Lowest severity of the local alerts that are shared with the peers."`

	PolicyPublisher string `env:"FEDERATION_POLICY_PUBLISHER" example:"site-a" allowed:"1 to 63 of a-z, 0-9 and '-', the first not '-'" help:"ID of the site that publishes the policy for this site. It can be this site itself. Default: this site applies no policy."`
	PolicyMayWiden  bool   `env:"FEDERATION_POLICY_MAY_WIDEN" envDefault:"false" example:"true" allowed:"true or false" help:"Let the policy share more alerts than the settings of this site do. Its minimum severity then replaces FEDERATION_FEDERATE_MIN_SEVERITY, and its severity rules can raise a severity. The gates for single peers still apply."`

	ReportNotShared bool `env:"FEDERATION_REPORT_NOT_SHARED" envDefault:"true" example:"false" allowed:"true or false" help:"When another site searches for a value, report how many matching alerts are not severe enough for its gate. Alerts of excluded sensors, and those with the label amber+strict or red, never count."`

	PeersMayClose string `env:"FEDERATION_PEERS_MAY_CLOSE" envDefault:"named" example:"false" allowed:"named, true or false" help:"The closures at other sites that also close an alert of this site. named: those of a site that covers for this one, of the person to whom this site has assigned the alert, and of a case that this site has offered to the site that closes it. true: also those of the cases of all other sites, if nobody here has touched the alert. false: none."`

	CoveredBy string `env:"FEDERATION_COVERED_BY" example:"frankfurt,lisbon" allowed:"IDs of sites, separated by commas" help:"The sites that cover for this one, for example at night. If a person there closes an alert of this site, it is closed here too, and leaves all queues. FEDERATION_PEERS_MAY_CLOSE=false overrides this."`

	ReconcileSeconds int `env:"FEDERATION_RECONCILE_INTERVAL_SECONDS" envDefault:"30" allowed:"a whole number from 5 to 3600" help:"Time between two comparisons of the alerts with those of each other site, in seconds."`
	BackfillHours    int `env:"FEDERATION_BACKFILL_HOURS" envDefault:"168" allowed:"a whole number from 1 to 8760" help:"The sites compare their alerts of this many hours, and send missing ones again. Of the older alerts, a new site gets only the open ones."`
	BacklogMessages  int `env:"FEDERATION_BACKLOG_MAX_MESSAGES" envDefault:"1000000" allowed:"a whole number from 100 to 100000000" help:"Maximum number of alerts that wait for other sites. Above it, the site drops the oldest alerts of the lowest severity, and sends them later."`
	BacklogMegabytes int `env:"FEDERATION_BACKLOG_MAX_MEGABYTES" envDefault:"2048" allowed:"a whole number from 16 to 1048576" help:"Maximum size of the alerts that wait for other sites, in MiB. Above it, the site drops the oldest alerts of the lowest severity, and sends them later."`
	BacklogHours     int `env:"FEDERATION_BACKLOG_MAX_AGE_HOURS" envDefault:"168" allowed:"a whole number from 1 to 8760" help:"Maximum time that an alert waits for another site, in hours."`
	StalledSeconds   int `env:"FEDERATION_DELIVERY_STALLED_AFTER_SECONDS" envDefault:"30" allowed:"a whole number from 5 to 3600" help:"If the link works, but the other site confirms no alerts for this time, the site restarts the delivery. In seconds."`

	NATSURL     string `env:"NATS_URL" local:"true" envDefault:"nats://127.0.0.1:4222" example:"nats://nats-1:4222,nats://nats-2:4222" allowed:"one or more NATS URLs, separated by commas, e.g. nats://nats:4222" help:"NATS server of this site."`
	NATSCreds   string `env:"NATS_CREDS" local:"true" example:"/run/secrets/functions.creds" allowed:"the path of a credentials file" help:"Credentials of the functions for the connection to NATS. Default: none."`
	NATSNkey    string `env:"NATS_NKEY" local:"true" example:"/etc/auroramesh/functions.nk" allowed:"the path of a file with the seed of an nkey" help:"Nkey of the functions for the connection to NATS, for example functions.nk in the directory of the site. Default: none."`
	NATSCA      string `env:"NATS_CA" local:"true" example:"/etc/auroramesh/ca.crt" allowed:"the path of a file with certificates in PEM" help:"Certificate authority of the NATS server. Default: the authorities that the system trusts."`
	Replicas    int    `env:"JETSTREAM_REPLICAS" envDefault:"0" example:"3" allowed:"0, 1, 3 or 5" help:"Number of NATS servers of this site that store each stream. With 3 servers, one can fail, and with 5 servers, two. 0 does not change existing streams, and stores new ones on one server."`
	Machine     string `env:"FEDERATION_MACHINE" local:"true" example:"one.example.org" allowed:"a name without commas and spaces" help:"Name of this machine in nats micro info, the metrics and the console. Default: its name in the operating system."`
	CertFiles   string `env:"CERTIFICATE_FILES" local:"true" example:"/etc/auroramesh/site.crt,/etc/auroramesh/ca.crt" allowed:"paths of certificates in PEM, separated by commas" help:"Certificates that the site monitors: /metrics and /health report when they expire. The site always monitors HTTP_TLS_CERT_FILE. Default: none."`
	DatabaseURL string `env:"DATABASE_URL" local:"true" envDefault:"sqlite:data/auroramesh.db" example:"postgres://aurora@db/aurora?sslmode=verify-full" allowed:"sqlite:PATH or postgres://USER:PASSWORD@HOST/DATABASE" help:"Database of this site."`

	DatabaseMaxOpen          int `env:"DATABASE_MAX_OPEN_CONNS" local:"true" envDefault:"10" allowed:"a whole number from 2 to 1000" help:"Maximum number of open connections of each process to PostgreSQL. If it is not set, a process that runs only some functions opens fewer: 1 to 4 per function. This and the following settings have no effect with SQLite."`
	DatabaseMaxIdle          int `env:"DATABASE_MAX_IDLE_CONNS" local:"true" envDefault:"5" allowed:"a whole number from 0 to 1000" help:"Maximum number of idle connections of each process. If it is not set, a process that runs a whole site keeps up to 10."`
	DatabaseLifetimeSeconds  int `env:"DATABASE_CONN_MAX_LIFETIME_SECONDS" local:"true" envDefault:"1800" allowed:"a whole number from 1 to 86400" help:"Time after which a process replaces a connection, in seconds, so that it notices a failover."`
	DatabaseIdleSeconds      int `env:"DATABASE_CONN_MAX_IDLE_SECONDS" local:"true" envDefault:"300" allowed:"a whole number from 1 to 86400" help:"Time after which an idle connection is closed, in seconds."`
	DatabaseStatementSeconds int `env:"DATABASE_STATEMENT_TIMEOUT_SECONDS" local:"true" envDefault:"30" allowed:"a whole number from 1 to 3600" help:"Timeout of a statement, in seconds. It does not apply to migrations."`
	DatabaseLockSeconds      int `env:"DATABASE_LOCK_TIMEOUT_SECONDS" local:"true" envDefault:"10" allowed:"a whole number from 1 to 3600" help:"Time that a statement waits for a lock, in seconds."`

	// DatabaseMaxOpenSet reports whether the environment contains DATABASE_MAX_OPEN_CONNS.
	DatabaseMaxOpenSet bool
	// DatabaseMaxIdleSet is the same for DATABASE_MAX_IDLE_CONNS.
	DatabaseMaxIdleSet bool

	RetentionAlertsDays  int `env:"RETENTION_CLOSED_ALERTS_DAYS" envDefault:"0" example:"365" allowed:"0, or a whole number from 1 to 36500 that exceeds FEDERATION_BACKFILL_HOURS by at least a day" help:"The site deletes closed alerts, muted alerts and closed cases this many days after their last change. 0: never."`
	RetentionPeerDays    int `env:"RETENTION_PEER_ALERTS_DAYS" envDefault:"0" example:"365" allowed:"0, or a whole number from 1 to 36500 that exceeds FEDERATION_BACKFILL_HOURS by at least a day" help:"The site deletes alerts of peers this many days after their last change, if their origin has closed them, they are still new here, and only the origin has added notes, files or owners. 0: never."`
	RetentionAuditDays   int `env:"RETENTION_AUDIT_DAYS" envDefault:"0" example:"730" allowed:"0, or a whole number from 30 to 36500" help:"The site deletes records of the audit log after this many days. The remaining chain stays verifiable. 0: never."`
	FilesMaxMB           int `env:"FILES_MAX_MB" envDefault:"0" example:"20480" allowed:"a whole number from 0 to 1000000000" help:"The site rejects an upload with which its files would take more than this many MiB. 0: no limit."`
	RetentionHistoryDays int `env:"RETENTION_HISTORY_DAYS" envDefault:"90" allowed:"0, or a whole number from 90 to 36500" help:"The site deletes the history of links and sites after this many days. 0: never."`
	RetentionRefusedDays int `env:"RETENTION_REFUSED_ALERTS_DAYS" envDefault:"90" allowed:"0, or a whole number from 1 to 36500" help:"The site deletes its records of rejected alerts after this many days, but not before FEDERATION_BACKFILL_HOURS. 0: never."`

	HTTPListen     string `env:"HTTP_LISTEN" local:"true" envDefault:"127.0.0.1:8000" example:"127.0.0.1:8080" allowed:"HOST:PORT, the port from 0 to 65535" help:"Address of the API and the console. With HTTP_AUTH=local or none, it must be a loopback address."`
	HTTPAuth       string `env:"HTTP_AUTH" local:"true" envDefault:"local" example:"required" allowed:"local, required, none or insecure" help:"required: requests need a key, a token or a session. local: so do they, but this machine can raise alerts and read /health and /metrics without one. none: the site accepts all requests, but only from its own machine. insecure: the site accepts all requests from everywhere."`
	HTTPCert       string `env:"HTTP_TLS_CERT_FILE" local:"true" example:"/etc/auroramesh/http.pem" allowed:"the path of a file (HTTP_TLS_KEY_FILE must be set too)" help:"TLS certificate of the API, with its intermediate certificates. A changed file is loaded automatically. Default: no TLS."`
	HTTPKey        string `env:"HTTP_TLS_KEY_FILE" local:"true" example:"/etc/auroramesh/http.key" allowed:"the path of a file (HTTP_TLS_CERT_FILE must be set too)" help:"Private key of HTTP_TLS_CERT_FILE."`
	HTTPProxies    string `env:"HTTP_TRUSTED_PROXIES" local:"true" example:"10.1.2.3,10.8.0.0/16" allowed:"addresses and networks such as 10.8.0.0/16, separated by commas, but not 0.0.0.0/0 or ::/0" help:"Reverse proxies in front of the API. X-Forwarded-For and X-Forwarded-Proto are accepted only from them. Default: none."`
	OIDCIssuer     string `env:"OIDC_ISSUER" example:"https://id.example.com/realms/soc" allowed:"https://HOST/…, or http on loopback, with HTTP_AUTH=required" help:"OpenID Connect issuer. The API then accepts its access tokens in addition to keys. Default: none."`
	OIDCAudience   string `env:"OIDC_AUDIENCE" example:"https://soc-a.example.com" allowed:"a string (OIDC_ISSUER must be set too)" help:"Value that the aud claim of an access token must contain. With OIDC_ROLES, only programs need it."`
	OIDCPrefix     string `env:"OIDC_SCOPE_PREFIX" example:"soc/" allowed:"at most 128 characters without spaces" help:"Prefix that the issuer needs before each scope of the site, such as soc/ in soc/alerts:read. Default: none."`
	OIDCClient     string `env:"OIDC_CLIENT_ID" example:"auroramesh-site-a" allowed:"a string (OIDC_ISSUER and OIDC_REDIRECT_URL must be set too)" help:"Client ID of the site at the issuer, for signing in to the console. Default: people sign in only with passwords or keys."`
	OIDCScopes     string `env:"OIDC_SCOPES" example:"profile alerts:read sites:read" allowed:"names of scopes, separated by spaces (OIDC_CLIENT_ID must be set too)" help:"Scopes that the console requests at sign-in, in addition to openid. The console adds OIDC_SCOPE_PREFIX to the scopes of the site. Default: alerts:read, alerts:write, sites:read and sharing:write. List admin only if the issuer grants it to administrators alone. With OIDC_ROLES, the default is profile and email, and groups if the claim has this name and the issuer offers it."`
	OIDCRoles      string `env:"OIDC_ROLES" example:"groups: soc-admins=admin, soc=analyst" allowed:"CLAIM: VALUE=ROLE, VALUE=ROLE, with viewer, analyst, admin or a scope as ROLE (OIDC_ISSUER must be set too)" help:"Gives roles to the groups or roles in a claim of the issuer. People and programs without a listed value get no access. Default: the scopes in the access token count."`
	OIDCSecret     string `env:"OIDC_CLIENT_SECRET" secret:"true" example:"from-the-issuer" allowed:"a string (OIDC_CLIENT_ID must be set too)" help:"Client secret, if the issuer requires one. Default: none."`
	OIDCRedirect   string `env:"OIDC_REDIRECT_URL" example:"https://soc-a.example.com/sign-in/callback" allowed:"https://HOST/sign-in/callback, or http on loopback (OIDC_CLIENT_ID must be set too)" help:"Address of the console with the path /sign-in/callback. People return to this URL after they have signed in at the issuer, so register it there."`
	HTTPRate       int    `env:"HTTP_RATE_LIMIT_PER_SECOND" envDefault:"200" example:"1000" allowed:"a whole number from 0 to 100000" help:"Maximum number of requests per second from one key, token or session. For a moment, twice as many are possible. 0: no limit."`
	SessionHours   int    `env:"HTTP_SESSION_HOURS" envDefault:"12" example:"8" allowed:"a whole number from 1 to 720" help:"Duration of a console session, in hours."`
	SecondFactor   bool   `env:"CONSOLE_REQUIRE_SECOND_FACTOR" envDefault:"false" example:"true" allowed:"true or false" help:"Require the code of an authenticator app with each password. People without a second factor need a new link. It does not apply to API keys and single sign-on."`
	MayInvite      bool   `env:"CONSOLE_MAY_INVITE" envDefault:"false" example:"true" allowed:"true or false" help:"At the primary, let an administrator who has just signed in invite and revoke sites in the console."`
	Mappings       string `env:"INGEST_MAPPINGS_DIR" local:"true" example:"/etc/auroramesh/mappings" allowed:"a directory" help:"Directory with mappings for your own record formats, for POST /api/v1/ingest and the sources. docs/connect/ingest.md describes them. Changes apply without a restart. Default: none."`
	IngestHome     string `env:"INGEST_HOME" example:"203.0.113.0/24,example.com" allowed:"networks and domains, separated by commas" help:"Public networks and domains of this site, for POST /api/v1/ingest and the sources. Their addresses and hosts are assets, and not IOCs, and stay out of the block lists of this site. Default: none."`
	SourcesFile    string `env:"SOURCES_FILE" local:"true" example:"/etc/auroramesh/sources.yaml" allowed:"the path of a YAML file" help:"File with the sources of records: files, syslog, polled products and lists of indicators. docs/connect/sources.md describes it. Changes apply without a restart. Default: none."`
	NotifyFile     string `env:"NOTIFY_FILE" local:"true" example:"/etc/auroramesh/notify.yaml" allowed:"the path of a YAML file" help:"File with the targets of notifications, such as chats and mailboxes. docs/connect/notifications.md describes it. Changes apply without a restart. Default: none."`
	MetricsListen  string `env:"METRICS_LISTEN" local:"true" example:"127.0.0.1:9100" allowed:"HOST:PORT, the port from 0 to 65535" help:"Address at which a process serves /metrics, /health/live and /health/ready. Default: none; the gateway always serves them at HTTP_LISTEN."`
	ProfileListen  string `env:"PROFILE_LISTEN" local:"true" example:"127.0.0.1:6060" allowed:"HOST:PORT with a loopback address or localhost, the port from 0 to 65535" help:"Address at which a process serves the profiles of Go under /debug/pprof/, without a key. Default: none."`
	TracesEndpoint string `env:"OTEL_EXPORTER_OTLP_ENDPOINT" local:"true" example:"http://collector:4318" allowed:"an address that starts with http:// or https://, without the path /v1/traces" help:"OpenTelemetry collector that receives traces over OTLP/HTTP. The other standard OTEL_ variables work too. Default: none, and no traces."`
	LogLevel       string `env:"LOG_LEVEL" local:"true" envDefault:"info" example:"warn" allowed:"debug, info, warn or error" help:"Lowest level of the log messages that are written."`
	StyleGuide     bool   `env:"CONSOLE_STYLEGUIDE" local:"true" envDefault:"false" example:"true" allowed:"true or false" help:"Show the page /styleguide with all components of the console. It is for developers."`
	LogFormat      string `env:"LOG_FORMAT" local:"true" envDefault:"text" example:"json" allowed:"text or json" help:"Format of the log messages."`
}

// Load reads the settings from environment variables and from the files that they name, see [FileSuffix]. The error is
// a [fault.Error] that lists all invalid variables.
func Load(environ map[string]string) (Settings, error) {
	var s Settings
	var wrong fault.Fields
	environ = withFiles(environ, &wrong)
	if err := env.ParseWithOptions(&s, env.Options{Environment: environ}); err != nil {
		var all env.AggregateError
		if !errors.As(err, &all) {
			return s, fmt.Errorf("reading the settings: %w", err)
		}
		for _, e := range all.Errors {
			var parse env.ParseError
			if !errors.As(e, &parse) {
				return s, fmt.Errorf("reading the settings: %w", e)
			}
			v := variable(parse.Name)
			wrong.Add(v.Name, environ[v.Name], v.Allowed)
		}
	}
	if s.SiteName == "" {
		s.SiteName = s.SiteID
	}
	if s.Exchange == "relay" { // peers and the API know relay mode only as "hub"
		s.Exchange = string(federation.ExchangeHub)
	}
	s.DatabaseMaxOpenSet = environ["DATABASE_MAX_OPEN_CONNS"] != ""
	s.DatabaseMaxIdleSet = environ["DATABASE_MAX_IDLE_CONNS"] != ""
	if mayClose, err := strconv.ParseBool(s.PeersMayClose); err == nil {
		s.PeersMayClose = strconv.FormatBool(mayClose)
	}
	s.check(&wrong)
	return s, wrong.Err("the settings are not valid")
}

// Identity returns the identity of the site. version is the version of the program.
func (s Settings) Identity(version string) federation.Identity {
	return federation.Identity{
		ID: federation.SiteID(s.SiteID), Name: s.SiteName, Tier: federation.Tier(s.SiteTier),
		Version: version, Exchange: federation.Exchange(s.Exchange),
	}
}

// Closers returns which peers can close the alerts of this site.
func (s Settings) Closers() assignment.Closers { return assignment.Closers(s.PeersMayClose) }

// Heartbeat returns the interval between heartbeats.
func (s Settings) Heartbeat() time.Duration { return time.Duration(s.HeartbeatSeconds) * time.Second }

// Thresholds returns how old the last heartbeat must be before a link counts as degraded, and before it counts as down.
func (s Settings) Thresholds() federation.Thresholds {
	return federation.Thresholds{
		Degraded: time.Duration(s.DegradedSeconds) * time.Second, Down: time.Duration(s.DownSeconds) * time.Second,
	}
}

// Reconcile returns the interval between reconciliations.
func (s Settings) Reconcile() time.Duration { return time.Duration(s.ReconcileSeconds) * time.Second }

// Backfill returns the age up to which alerts are reconciled.
func (s Settings) Backfill() time.Duration { return time.Duration(s.BackfillHours) * time.Hour }

// Backlog returns the limits of the backlog.
func (s Settings) Backlog() federation.BacklogBound {
	return federation.BacklogBound{
		Messages: s.BacklogMessages, Bytes: int64(s.BacklogMegabytes) << 20, Age: time.Duration(s.BacklogHours) * time.Hour,
	}
}

// Stalled returns the time without an acknowledgement after which a delivery is stalled.
func (s Settings) Stalled() time.Duration { return time.Duration(s.StalledSeconds) * time.Second }

// Retention returns how long closed alerts, status changes of links and sites, and records of rejected alerts are
// stored. 0 means that they are never deleted.
func (s Settings) Retention() (closed, history, rejected time.Duration) {
	days := func(n int) time.Duration { return time.Duration(n) * 24 * time.Hour }
	return days(s.RetentionAlertsDays), days(s.RetentionHistoryDays), days(s.RetentionRefusedDays)
}

// Session returns the duration of a console session.
func (s Settings) Session() time.Duration { return time.Duration(s.SessionHours) * time.Hour }

// Gate returns the default sharing gate.
func (s Settings) Gate() federation.Gate {
	return federation.Gate{MinSeverity: federation.ParseSeverity(s.MinSeverity), Closed: !s.Enabled}
}

// TrustedProxies returns the networks of the reverse proxies in front of the API.
func (s Settings) TrustedProxies() []netip.Prefix {
	all, _ := networks(s.HTTPProxies) // Load has rejected invalid values
	return all
}
