package console

import (
	"fmt"
	"html/template"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/auroramesh/auroramesh/internal/kit/shortid"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// workFuncs are the functions of the templates for alerts.
var workFuncs = template.FuncMap{
	"foreign":  foreign,
	"owner":    ownerHTML,
	"prose":    proseHTML,
	"short":    shorten,
	"shortID":  shortid.Of,
	"record":   recordOf,
	"when":     formatMoment,
	"day":      func(t time.Time) string { return t.UTC().Format("2 Jan") },
	"iocIcon":  iocIcon,
	"iocName":  iocName,
	"upper":    upper,
	"commands": withCommands,
	"nameSize": nameSize,
}

// nameSize returns a number from 0 to 4 for the length of a site name. The style sheet makes the column of origins as
// wide as its longest name needs.
func nameSize(name string) int {
	size, _ := slices.BinarySearch([]int{6, 10, 14, 19}, len([]rune(name)))
	return size
}

func upper(s any) string { return strings.ToUpper(fmt.Sprint(s)) }

// foreign returns text from an alert or another site as HTML. The text cannot change the direction of the text around
// it, and its invisible characters are shown by their numbers.
func foreign(s string) template.HTML {
	var out strings.Builder
	out.WriteString("<bdi>")
	from := 0
	for i, r := range s {
		if !invisible(r) {
			continue
		}
		template.HTMLEscape(&out, []byte(s[from:i]))
		fmt.Fprintf(&out, `<span class="unseen">U+%04X</span>`, r)
		from = i + len(string(r))
	}
	template.HTMLEscape(&out, []byte(s[from:]))
	out.WriteString("</bdi>")
	return template.HTML(out.String()) //nolint:gosec // all of s is escaped
}

var siteOfOwner = regexp.MustCompile(`@[\w-]+`)

// ownerHTML is like [foreign], but lets a line break between a person and their site.
func ownerHTML(s string) template.HTML {
	kept := siteOfOwner.ReplaceAllString(string(foreign(s)), `<wbr><span class="keep">$0</span>`)
	return template.HTML(kept) //nolint:gosec // s is escaped
}

var timestampInText = regexp.MustCompile(`\d{4}-\d\d-\d\d(T[\d:.+Z-]{5,24})?`)

// proseHTML is like [foreign], but keeps each timestamp on one line.
func proseHTML(s string) template.HTML {
	kept := timestampInText.ReplaceAllString(string(foreign(s)), `<span class="keep">$0</span>`)
	return template.HTML(kept) //nolint:gosec // s is escaped
}

// withCommands returns a sentence as HTML, like [foreign]. It shows the parts between backticks as code.
func withCommands(s string) (out template.HTML) {
	for i, part := range strings.Split(upperFirst(s), "`") {
		if i%2 == 1 {
			out += `<code class="value">` + foreign(part) + "</code>"
		} else {
			out += foreign(part)
		}
	}
	return out
}

// invisible reports whether a character has no shape of its own, such as a control character or a character that
// changes the direction of text.
func invisible(r rune) bool {
	return r != '\n' && r != '\t' && (unicode.IsControl(r) || unicode.Is(unicode.Cf, r) && r != '\u200c' && r != '\u200d')
}

// shorten returns a value of at most limit characters. It removes the middle of a longer one, because the end of a URL
// or a hash distinguishes it from others.
func shorten(limit int, s string) string {
	r := []rune(s)
	if len(r) <= limit {
		return s
	}
	end := limit / 3
	return string(r[:limit-end-1]) + "…" + string(r[len(r)-end:])
}

// formatMoment returns the time of day of a moment, and the date too unless it is today. Times are UTC.
func formatMoment(t any) string {
	at, now := moment(t), time.Now().UTC()
	switch {
	case at.Format(time.DateOnly) == now.Format(time.DateOnly):
		return at.Format("15:04:05")
	case at.Year() == now.Year() || now.Sub(at) < 300*24*time.Hour:
		return at.Format("2 Jan 15:04")
	}
	return at.Format("2 Jan 2006 15:04:05")
}

// momentInText returns a moment with its zone, for a sentence. The browser converts only times in a <time> element.
func momentInText(t any) string { return formatMoment(t) + " UTC" }

func iocIcon(t federation.IOCType) string {
	switch t {
	case federation.IP:
		return "ip"
	case federation.Domain, federation.URL, federation.Email:
		return "domain"
	case federation.MD5, federation.SHA1, federation.SHA256:
		return "hash"
	}
	return "file"
}

func iocName(t federation.IOCType) string {
	names := map[federation.IOCType]string{
		federation.IP: "IP address", federation.URL: "URL", federation.MD5: "MD5", federation.SHA1: "SHA-1",
		federation.SHA256: "SHA-256", federation.CVE: "CVE",
	}
	if name, ok := names[t]; ok {
		return name
	}
	return capitalise(string(t))
}

// mainIOC returns the IOC that says most about an alert: an address before a hash, and a hash before all others.
func mainIOC(iocs []federation.IOC) federation.IOC {
	order := []federation.IOCType{
		federation.IP, federation.Domain, federation.URL, federation.SHA256, federation.SHA1, federation.MD5,
	}
	for _, t := range order {
		if i := slices.IndexFunc(iocs, func(i federation.IOC) bool { return i.Type == t }); i >= 0 {
			return iocs[i]
		}
	}
	if len(iocs) > 0 {
		return iocs[0]
	}
	return federation.IOC{}
}
