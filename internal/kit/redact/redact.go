// Package redact hides the secrets in URLs and settings, for logs and error messages.
package redact

import (
	"regexp"
	"strings"
)

var (
	// A password may contain an unescaped @, so a login ends at the last one.
	login       = regexp.MustCompile(`(?s)://([^:@]*)(:.*)?@`)
	bareLogin   = regexp.MustCompile(`^\S*@`)
	secretParam = regexp.MustCompile(`(?i)\b(sslpassword|password|passwd|pwd|token|secret)=('[^']*'|[^&\s]*)`)
)

// Secrets replaces the secrets in a value: passwords in URLs and parameters, and tokens in NATS URLs. It does not parse
// URLs, because an invalid URL may contain a password too. If in doubt, it replaces more.
func Secrets(value string) string {
	var parts []string
	for part := range strings.SplitSeq(value, ",") {
		if len(parts) > 0 && !strings.Contains(part, "://") {
			parts[len(parts)-1] += "," + part // the comma belongs to the previous URL
			continue
		}
		parts = append(parts, part)
	}
	for i, part := range parts {
		parts[i] = inURL(secretParam.ReplaceAllString(part, "$1=xxxxx"))
	}
	return strings.Join(parts, ",")
}

// inURL replaces the secrets in the login of a URL.
func inURL(v string) string {
	switch {
	case strings.HasPrefix(v, "sqlite:"): // a path has no login
		return v
	case !strings.Contains(v, "://"):
		return bareLogin.ReplaceAllString(v, "xxxxx@")
	}
	return login.ReplaceAllStringFunc(v, func(found string) string {
		user, _, hasPassword := strings.Cut(strings.TrimPrefix(found, "://"), ":")
		switch {
		case hasPassword:
			return "://" + user + ":xxxxx@"
		case strings.HasPrefix(v, "postgres"): // the login is a user name and not a token
			return found
		}
		return "://xxxxx@"
	})
}
