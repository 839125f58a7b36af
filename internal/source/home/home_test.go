package home_test

import (
	"net/netip"
	"testing"

	"github.com/auroramesh/auroramesh/internal/source/home"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestSiteHasOnlyItsNetworksAndNames(t *testing.T) {
	var s home.Site
	if !s.Add(" 192.0.2.5/28") || !s.Add("*.Company.example") || s.Add("192.0.2.0/33") {
		t.Fatalf("got %+v", s)
	}
	if !s.HasAddress(netip.MustParseAddr("192.0.2.0")) || s.HasAddress(netip.MustParseAddr("192.0.2.16")) {
		t.Errorf("got the networks %v", s.Networks)
	}
	for i, want := range map[federation.IOC]bool{
		{Type: federation.Domain, Value: "company.example"}:                  true,
		{Type: federation.Domain, Value: "notcompany.example"}:               false,
		{Type: federation.Email, Value: "soc@Mail.company.example"}:          true,
		{Type: federation.URL, Value: "https://www.company.example:8443/a"}:  true,
		{Type: federation.URL, Value: "https://company.example@bad.example"}: false,
		{Type: federation.FilePath, Value: "company.example"}:                false,
	} {
		if got := s.HasNameOf(i); got != want {
			t.Errorf("%v: got %t", i, got)
		}
	}
}
