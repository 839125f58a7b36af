package sensor

import (
	"regexp"
	"slices"
	"strings"
)

// syslogTime matches the time in a header of RFC 5424, and the word after it.
var syslogTime = regexp.MustCompile(`(` + isoTime.String() + `) +(\S+)`)

// addFormerHeader adds the time and the host in the text before an event, as a released version finds them. Only
// fingerprints depend on it, so never correct it.
func addFormerHeader(fields map[string]string, header string, v version) {
	if m := syslogTime.FindStringSubmatch(header); m != nil {
		if fields["syslog_time"] = m[1]; v != version040 || !isTag(m[2]) {
			fields["syslog_host"] = m[2]
		}
		return
	}
	words := strings.Fields(header)
	if v != version020 {
		if at := traditionalTime.FindStringIndex(header); at != nil {
			fields["syslog_time"], words = header[at[0]:at[1]], first(strings.Fields(header[at[1]:]), 1)
		}
		words = slices.DeleteFunc(words, isTag)
	}
	if len(words) == 0 {
		return
	}
	last := words[len(words)-1]
	if at := isoTime.FindString(last); at != "" && v == version040 {
		fields["syslog_time"] = at
	} else {
		fields["syslog_host"] = last
	}
}
