package sensor

import (
	"strings"
	"testing"
)

const scanEvent = "CEF:0|Example|Guard|1|7|Scan|8|act=blocked"

func TestEventIsFoundAfterEachSyslogHeader(t *testing.T) {
	t.Parallel()
	const at, guid = "2026-12-28T10:00:00Z", `[meta@1 id="{AB-12}" open="{"]`
	const snort = "[1:7:1] Scan [Priority: 1] {ICMP} 192.0.2.1:0 -> 192.0.2.2:0"
	const header = "<134>1 " + at + " fw1 "
	for line, host := range map[string]string{
		header + "app - - " + guid + " " + scanEvent:                "fw1",
		header + "app - - " + guid + " LEEF:1.0|V|P|1|Scan|sev=8":   "fw1",
		header + "snort - - " + guid + " " + snort:                  "fw1",
		header + "CEF - - - " + scanEvent[len("CEF:"):]:             "fw1",
		header + "CEF 12 - " + guid + " " + scanEvent[len("CEF:"):]: "fw1",
		header + "LEEF - - - 1.0|V|P|1|Scan|sev=8#011cat=x":         "fw1",
		"<134>" + at + " guard[12]: " + scanEvent:                   "",
		"<134>" + at + " " + scanEvent:                              "",
	} {
		r := Convert([]byte(line), Options{})
		if r.Alert == nil {
			t.Errorf("%s: %v", line, r.Refused)
			continue
		}
		fields, err := newRecord(RecordJSON(line))
		if err != nil {
			t.Error(err)
		} else if r.Alert.Title != "Scan" || fields.root.text("syslog_host") != host || fields.root.text("syslog_time") != at {
			t.Errorf("%s: got the title %q and the fields %s", line, r.Alert.Title, fields.data)
		}
	}
	for _, text := range []string{scanEvent, snort} {
		line := header + "app - - " + strings.Repeat(guid[:len(`[meta@1 id="{AB-12}"`)]+"]", 9) +
			` {"title":"In JSON","severity":"low","source":"edr","description":"x ` + text + `"}`
		if r := Convert([]byte(line), Options{}); r.Alert == nil || r.Alert.Title != "In JSON" {
			t.Errorf("%s: got %+v, %v", line, r.Alert, r.Refused)
		}
	}
}

func TestSeveralEventsInOneRecordAreRejected(t *testing.T) {
	t.Parallel()
	const leef, native = "LEEF:1.0|V|P|1|Scan|sev=8", `<1>fw1 {"title":"x","severity":"low","source":"edr"}`
	const snort = "snort: [1:7:1] Scan [Priority: 1] {TCP} 192.0.2.1:1 -> 192.0.2.2:2"
	const scan, ransom = leef + "\tsrc=10.0.0.1\tusrName=ana", "1.0|V|P|1|Ransomware|sev=10\tsrc=10.0.0.2"
	const relay = "<134>1 2026-12-28T10:00:00Z fw1 "
	relayed := relay + "CEF - - - " + scanEvent[len("CEF:"):]
	for line, isRejected := range map[string]bool{
		scan + "LEEF:" + ransom:                                           true,
		scan + "#012<134>Dec 28 10:00:02 fw1 LEEF:" + ransom:              true,
		scan + relay + "LEEF - - - " + ransom:                             true,
		leef + "\turl=/LEEF:1.0|a|b|1|x|sev=1 src=10.0.0.9\tsrc=10.0.0.1": false,
		snort + " " + snort:                                               true,
		snort + "#012" + scanEvent:                                        true,
		scanEvent + " LEEF:" + ransom:                                     true,
		relayed + relayed:                                                 true,
		scanEvent + "78 Dec 28 10:00:02 fw1 " + scanEvent:                 true,
		scanEvent + "\r" + scanEvent:                                      true,
		leef + "\r" + leef:                                                true,
		snort + "\r" + snort:                                              true,
		native + "\r" + native:                                            true,
		`{"message":"` + scanEvent + `\n` + scanEvent + `"}`:              true,
		scanEvent + " rawEvent=" + scanEvent:                              false,
		scanEvent + ` request=/ CEF:0|a|b|1|1|x|1|src\=1 dpt=80`:          false,
		scanEvent + " msg=first\rsecond REFUSED":                          false,
	} {
		if r := Convert([]byte(line), Options{}); (r.Refused != nil) != isRejected {
			t.Errorf("%q: got %+v, %v", line, r.Alert, r.Refused)
		}
		for r, err := range Read(strings.NewReader(line+"\n"), Options{}) {
			if err != nil || (r.Refused != nil) != isRejected {
				t.Errorf("%q in a file: got %+v, %v, %v", line, r.Alert, r.Refused, err)
			}
		}
	}
}

// The code of version 0.3.0 has computed the fingerprints.
func TestLineWithoutHostKeepsFingerprintOfReleasedVersion(t *testing.T) {
	t.Parallel()
	const event = scanEvent + " suser=ana rt=1798452000000"
	for line, want := range map[string]string{
		"<134>2026-12-28T10:00:00Z guard[12]: " + event:               "d6ebd0bb7e284585",
		"<134>2026-12-28T10:00:00Z " + event:                          "45fab8009a1d6eb4",
		`{"message":"2026-12-28T10:00:00Z guard[12]: ` + event + `"}`: "4cf81e0c931dfb2e",
	} {
		for r, err := range Read(strings.NewReader(line), Options{}) {
			if err != nil || r.Alert == nil {
				t.Fatalf("%s: %v, %v", line, err, r.Refused)
			}
			if !strings.HasPrefix(r.Alert.Former, want) {
				t.Errorf("%s: got the former fingerprint %.16s, want %s", line, r.Alert.Former, want)
			}
		}
	}
}
