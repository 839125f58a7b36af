package redact_test

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/auroramesh/auroramesh/internal/kit/redact"
	"github.com/auroramesh/auroramesh/internal/settings"
)

func TestAllSecretsAreReplaced(t *testing.T) {
	for in, want := range map[string]string{
		"":                          "",
		"info":                      "info",
		"SOC @ Berlin":              "SOC @ Berlin",
		"127.0.0.1:8000":            "127.0.0.1:8000",
		"sqlite:data/a@b.db":        "sqlite:data/a@b.db",
		"nats://127.0.0.1:4222":     "nats://127.0.0.1:4222",
		"nats://u:s3cret@h:4222":    "nats://u:xxxxx@h:4222",
		"nats://s3cret@h:4222":      "nats://xxxxx@h:4222",
		"u:s3cret@h:4222":           "xxxxx@h:4222",
		"s3cret@h:4222":             "xxxxx@h:4222",
		"postgres://u@h/db":         "postgres://u@h/db",
		"postgres://u:s3cret@h/db":  "postgres://u:xxxxx@h/db",
		"postgres://:s3cret@h/db":   "postgres://:xxxxx@h/db",
		"postgres://u:s3cret@@h/db": "postgres://u:xxxxx@h/db",
		"postgres://u:s3cret%zz@h":  "postgres://u:xxxxx@h",
		"postgres://u:s3c/s3cret@h": "postgres://u:xxxxx@h",
		"postgres://a/b:s3cret@h":   "postgres://a/b:xxxxx@h",
		"postgres://u:s3cret,x@h":   "postgres://u:xxxxx@h",
		"mysql://u:s3cret@h/db":     "mysql://u:xxxxx@h/db",

		"nats://a:s3cret@h1,nats://b:s3cret@h2":    "nats://a:xxxxx@h1,nats://b:xxxxx@h2",
		"nats://h1:4222,nats://s3cret@h2":          "nats://h1:4222,nats://xxxxx@h2",
		"postgres://h/db?user=u&password=s3cret":   "postgres://h/db?user=u&password=xxxxx",
		"host=h user=u password=s3cret dbname=d":   "host=h user=u password=xxxxx dbname=d",
		"host=h PASSWORD='s3cret s3cret' dbname=d": "host=h PASSWORD=xxxxx dbname=d",
	} {
		if got := redact.Secrets(in); got != want {
			t.Errorf("Secrets(%q) = %q, want %q", in, got, want)
		}
	}
	rapid.Check(t, func(t *rapid.T) {
		const secret = "s3cret"
		around := rapid.StringMatching(`[a-z:/@?&=,%. ]{0,6}`)
		url := rapid.SampledFrom([]string{"nats", "tls", "postgres", "mysql"}).Draw(t, "scheme") + "://" +
			rapid.StringMatching(`[a-z/ ]{0,4}`).Draw(t, "user") + ":" + around.Draw(t, "before") + secret + around.Draw(t,
			"after") + "@host"
		if got := redact.Secrets(url); strings.Contains(got, secret) {
			t.Fatalf("Secrets(%q) = %q", url, got)
		}
		_, err := settings.Load(map[string]string{"NATS_URL": url, "DATABASE_URL": "x" + url, "FEDERATION_SITE_ID": "?"})
		if err != nil && strings.Contains(err.Error(), secret) {
			t.Fatalf("the error for %q is %v", url, err)
		}
	})
}
