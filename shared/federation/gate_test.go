package federation_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestGateFiltersBySource(t *testing.T) {
	only := federation.Gate{MinSeverity: federation.High, Sources: []string{"edr", "suricata"}}
	except := federation.Gate{MinSeverity: federation.High, ExceptSources: []string{"honeypot"}}
	for name, c := range map[string]struct {
		gate   federation.Gate
		sev    federation.Severity
		source string
		rule   federation.SharingRule
		says   string
	}{
		"listed source":               {only, "high", "edr", "admitted", "severity high is at least high, and tlp amber may be shared"},
		"source not listed":           {only, "high", "ids", "source", "source ids is not one of the shared sources: edr, suricata"},
		"source with a listed prefix": {only, "high", "edr2", "source", "source edr2 is not one of the shared sources: edr, suricata"},
		"excluded source":             {except, "critical", "honeypot", "source", "source honeypot is excluded"},
		"source not excluded":         {except, "critical", "edr", "admitted", "severity critical is at least high, and tlp amber may be shared"},
		"severity decides first": {except, "low", "honeypot", "min_severity",
			"severity low is below the minimum high"},
	} {
		t.Run(name, func(t *testing.T) {
			want := federation.Decision{Admitted: c.rule == federation.RuleAdmitted, Rule: c.rule, Reason: c.says}
			if got := c.gate.Decide(c.sev, "", c.source); got != want {
				t.Errorf("got  %+v\nwant %+v", got, want)
			}
		})
	}
	if diff := cmp.Diff([]federation.Severity{"critical", "high"}, only.Severities()); diff != "" {
		t.Errorf("the severities of a gate with sources:\n%s", diff)
	}
}

func TestGateStripsIOCTypes(t *testing.T) {
	iocs := []federation.IOC{{Type: federation.Domain, Value: "evil.example"}, {Type: federation.IP, Value: "192.0.2.1"}, {Type: federation.IP, Value: "192.0.2.2"}, {Type: federation.Mutex, Value: "m"}}
	gate := federation.Gate{StripIOCs: []federation.IOCType{federation.Email, federation.IP, federation.Domain}}
	if diff := cmp.Diff([]federation.IOC{{Type: federation.Mutex, Value: "m"}}, gate.Strip(iocs)); diff != "" {
		t.Errorf("remaining IOCs:\n%s", diff)
	}
	if diff := cmp.Diff([]federation.IOCType{federation.IP, federation.Domain}, gate.Stripped(iocs)); diff != "" {
		t.Errorf("removed types:\n%s", diff)
	}
	if got := (federation.Gate{}).Stripped(iocs); len(got) != 0 || got == nil {
		t.Errorf("a gate without StripIOCs removed %#v", got)
	}
}

func some[T any](of []T) *rapid.Generator[[]T] { return rapid.SliceOfN(rapid.SampledFrom(of), 0, 3) }

var (
	sources  = []string{"edr", "ids", "honeypot"}
	someGate = rapid.Custom(func(t *rapid.T) federation.Gate {
		return someSetting.Draw(t, "setting").Over(openGate.Draw(t, "default"))
	})
	openGate = rapid.Custom(func(t *rapid.T) federation.Gate {
		return federation.Gate{MinSeverity: someSeverity.Draw(t, "least"), Closed: rapid.IntRange(0, 9).Draw(t, "closed") == 0}
	})
	someSite  = rapid.SampledFrom([]federation.SiteID{"site-b", "site-c", "site-d"})
	someGates = rapid.Custom(func(t *rapid.T) federation.Gates {
		return federation.Gates{Default: someGate.Draw(t, "default"), Peers: rapid.MapOfN(someSite, someGate, 0, 3).Draw(t, "peers")}
	})
	someLeaves = rapid.Custom(func(t *rapid.T) federation.Alert {
		var iocs []federation.IOC
		for i, kind := range some([]federation.IOCType{"ip", "domain", "mutex"}).Draw(t, "types") {
			iocs = append(iocs, federation.IOC{Type: kind, Value: strings.Repeat("x", i+1)})
		}
		return federation.Alert{ID: "1", Severity: someSeverity.Draw(t, "severity"), TLP: rapid.SampledFrom(federation.TLPs()).Draw(t, "tlp"), Source: rapid.SampledFrom(sources).Draw(t, "source"), IOCs: iocs}
	})
	someSeverity = rapid.SampledFrom(federation.Severities())
	someSetting  = rapid.Custom(func(t *rapid.T) federation.GateSetting {
		return federation.GateSetting{
			MinSeverity: rapid.SampledFrom(append(federation.Severities(), "")).Draw(t, "min severity"), Sources: some(sources).Draw(t, "sources"),
			ExceptSources: some(sources).Draw(t, "except"), StripIOCs: some([]federation.IOCType{"ip", "domain", "mutex"}).Draw(t, "strip"),
		}
	})
)

// receivedAlerts returns the alerts that a peer receives through the consumer filter of its gate.
func receivedAlerts(g federation.Gates, routes []federation.Route, peer federation.SiteID) []federation.Alert {
	var got []federation.Alert
	gate := g.For(peer)
	for _, r := range routes {
		if r.Peer == peer || r.Peer == "" && !gate.OwnCopy() && slices.Contains(gate.Severities(), r.Alert.Severity) {
			got = append(got, r.Alert)
		}
	}
	return got
}

func TestRoutesReachEachAdmittedPeerOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		gates, a := someGates.Draw(t, "gates"), someLeaves.Draw(t, "alert")
		routes := gates.Routes(a)
		for _, peer := range []federation.SiteID{"site-b", "site-c", "site-d"} {
			gate := gates.For(peer)
			if _, known := gates.Peers[peer]; !known && gate.OwnCopy() {
				continue // an unknown peer gets no separate copy
			}
			var want []federation.Alert
			if gate.Decide(a.Severity, a.TLP, a.Source).Admitted {
				left := a
				if len(gate.StripIOCs) > 0 {
					left.IOCs = gate.Strip(a.IOCs)
				}
				want = append(want, left)
			}
			if diff := cmp.Diff(want, receivedAlerts(gates, routes, peer)); diff != "" {
				t.Fatalf("%s behind %+v (-want +got):\n%s", peer, gate, diff)
			}
		}
		for _, r := range routes {
			if !r.Alert.TLP.Shareable() {
				t.Fatalf("an alert with the label %s is shared", r.Alert.TLP)
			}
		}
	})
}

func TestRoutesOmitCommonMessageIfNoPeerGetsIt(t *testing.T) {
	gates := federation.Gates{Default: federation.Gate{MinSeverity: federation.High}, Peers: map[federation.SiteID]federation.Gate{
		"site-b": {MinSeverity: federation.Low}, "site-c": {MinSeverity: federation.Info, StripIOCs: []federation.IOCType{federation.IP}},
	}}
	for severity, want := range map[federation.Severity][]federation.SiteID{"critical": {"", "site-c"}, "low": {"", "site-c"}, "info": {"site-c"}} {
		var got []federation.SiteID
		for _, r := range gates.Routes(federation.Alert{Severity: severity, TLP: federation.TLPGreen, Source: "edr"}) {
			got = append(got, r.Peer)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("receivers of %s (-want +got):\n%s", severity, diff)
		}
	}
}

func TestCanonicalGateSettingPreservesDecisions(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, open, a := someSetting.Draw(t, "setting"), openGate.Draw(t, "default"), someLeaves.Draw(t, "alert")
		c := s.Canonical()
		if diff := cmp.Diff(c, c.Canonical()); diff != "" {
			t.Fatalf("Canonical is not idempotent:\n%s", diff)
		}
		was, is := s.Over(open), c.Over(open)
		if was.Decide(a.Severity, a.TLP, a.Source).Rule != is.Decide(a.Severity, a.TLP, a.Source).Rule || cmp.Diff(was.Strip(a.IOCs), is.Strip(a.IOCs)) != "" {
			t.Fatalf("%+v and %+v decide differently", c, s)
		}
	})
}

func TestGateSettingValidationListsInvalidFields(t *testing.T) {
	for name, c := range map[string]struct {
		setting federation.GateSetting
		wrong   []string
	}{
		"nothing set":             {federation.GateSetting{}, nil},
		"everything set":          {federation.GateSetting{MinSeverity: "low", Sources: []string{"edr"}, ExceptSources: []string{"ids"}, StripIOCs: federation.IOCTypes()}, nil},
		"an unknown severity":     {federation.GateSetting{MinSeverity: "severe"}, []string{"min_severity"}},
		"a source without a name": {federation.GateSetting{Sources: []string{"edr", ""}}, []string{"sources[1]"}},
		"a source too long":       {federation.GateSetting{ExceptSources: []string{strings.Repeat("a", federation.MaxSource+1)}}, []string{"except_sources[0]"}},
		"too many sources":        {federation.GateSetting{Sources: slices.Repeat([]string{"a"}, federation.MaxGateSources+1)}, []string{"sources"}},
		"source in both lists":    {federation.GateSetting{Sources: []string{"edr"}, ExceptSources: []string{"ids", "edr"}}, []string{"except_sources[1]"}},
		"an unknown type":         {federation.GateSetting{StripIOCs: []federation.IOCType{"ip", "hash"}}, []string{"strip_iocs[1]"}},
		"too many types":          {federation.GateSetting{StripIOCs: slices.Repeat([]federation.IOCType{"ip"}, 13)}, []string{"strip_iocs"}},
	} {
		t.Run(name, func(t *testing.T) { expectFields(t, c.setting.Validate(), c.wrong...) })
	}
	for _, kind := range federation.IOCTypes() {
		if form := federation.IOCTypeForm; !strings.Contains(form, string(kind)) {
			t.Errorf("%q does not contain %s", form, kind)
		}
	}
}

func TestGatePatchChangesOnlyNamedFields(t *testing.T) {
	old := federation.GateSetting{MinSeverity: federation.Critical, Sources: []string{"edr"}, StripIOCs: []federation.IOCType{federation.IP}}
	for name, c := range map[string]struct {
		patch string
		want  federation.GateSetting
	}{
		"one field":        {`{"strip_iocs":["domain"]}`, federation.GateSetting{MinSeverity: federation.Critical, Sources: []string{"edr"}, StripIOCs: []federation.IOCType{federation.Domain}}},
		"null keeps":       {`{"min_severity":null,"sources":["ids"]}`, federation.GateSetting{MinSeverity: federation.Critical, Sources: []string{"ids"}, StripIOCs: []federation.IOCType{federation.IP}}},
		"empty list":       {`{"sources":[]}`, federation.GateSetting{MinSeverity: federation.Critical, Sources: []string{}, StripIOCs: []federation.IOCType{federation.IP}}},
		"empty severity":   {`{"min_severity":""}`, federation.GateSetting{Sources: []string{"edr"}, StripIOCs: []federation.IOCType{federation.IP}}},
		"no field changes": {`{}`, old},
	} {
		t.Run(name, func(t *testing.T) {
			var p federation.GatePatch
			if err := json.Unmarshal([]byte(c.patch), &p); err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(c.want, p.Apply(old)); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestGatePatchEncodesNilSliceAsEmptyList(t *testing.T) {
	data, err := json.Marshal(federation.GatePatch{Sources: new([]string), ExceptSources: new([]string), StripIOCs: new([]federation.IOCType)})
	if want := `{"sources":[],"except_sources":[],"strip_iocs":[]}`; err != nil || string(data) != want {
		t.Errorf("got %s, %v, want %s", data, err, want)
	}
}

func TestGatePatchValidationListsInvalidFields(t *testing.T) {
	for name, c := range map[string]struct {
		patch federation.GatePatch
		wrong []string
	}{
		"no field":            {federation.GatePatch{}, []string{"body"}},
		"empty values":        {federation.GatePatch{MinSeverity: new(federation.Severity), Sources: new([]string)}, nil},
		"unknown severity":    {federation.GatePatch{MinSeverity: new(federation.Severity("hgh"))}, []string{"min_severity"}},
		"unknown IOC type":    {federation.GatePatch{StripIOCs: &[]federation.IOCType{"hash"}}, []string{"strip_iocs[0]"}},
		"source without name": {federation.GatePatch{Sources: &[]string{""}}, []string{"sources[0]"}},
	} {
		t.Run(name, func(t *testing.T) { expectFields(t, c.patch.Validate(), c.wrong...) })
	}
}
