//go:build linux

package sources_test

import (
	"bytes"
	"compress/gzip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/source/logfile"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// settle makes a file look as if its sensor had finished it.
func (s *site) settle(name string) {
	s.t.Helper()
	past := time.Now().Add(-logfile.SettleTime)
	s.must(os.Chtimes(s.path(name), past, past))
}

func TestFolderAndWildcardReadEachRecordOnce(t *testing.T) {
	for name, file := range map[string]string{"folder": "logs", "wildcard": "'logs/eve.*.json'"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, "{name: eve, file: "+file+"}")
			s.must(os.Mkdir(s.path("logs"), 0o700))
			s.appendTo("logs/eve.1.json", cef(1)+"\n"+cef(2)+"\n")
			s.appendTo("logs/.eve.9.json", cef(99)+"\n")
			_, stop := s.start("alertintake", "sources")
			s.awaitAlerts(1, 2)

			const cut = 45 // inside the title, so that the start of the line would be another alert
			s.appendTo("logs/eve.1.json", cef(3)+"\n"+cef(5)[:cut])
			s.appendTo("logs/eve.2.json", cef(4)+"\n")
			s.awaitAlerts(1, 4)
			s.appendTo("logs/eve.1.json", cef(5)[cut:]+"\n")
			s.awaitAlerts(1, 5)
			s.await("eve", "it has counted the records", func(o federation.SourceStatus) bool { return o.New == 5 })
			stop()

			s.appendTo("logs/eve.1.json", cef(6)+"\n")
			s.must(os.Rename(s.path("logs/eve.1.json"), s.path("logs/eve.1.json.1")))
			s.appendTo("logs/eve.1.json", cef(7)) // without the end of the line
			s.settle("logs/eve.1.json")
			var packed bytes.Buffer
			w := gzip.NewWriter(&packed)
			_, err := w.Write([]byte(cef(4) + "\n" + cef(8) + "\n"))
			s.must(err)
			s.must(w.Close())
			s.appendTo("logs/eve.2.json.gz", packed.String())
			s.settle("logs/eve.2.json.gz")
			s.must(os.Remove(s.path("logs/eve.2.json")))
			s.start("alertintake", "sources")
			all := s.awaitAlerts(1, 8)
			got := s.await("eve", "it has counted the records", func(o federation.SourceStatus) bool { return o.New == 8 })
			if len(all) != 8 || got.Known+got.Rejected+got.Gaps > 0 {
				t.Errorf("got %d alerts and %+v", len(all), got)
			}
		})
	}
}

func TestDamagedFileDoesNotStopItsFolder(t *testing.T) {
	t.Parallel()
	s := newSite(t, "{name: eve, file: 'logs/*.json'}")
	s.start("alertintake", "sources")
	s.awaitState("eve", federation.SourceFailing)
	s.must(os.Mkdir(s.path("logs"), 0o700))
	s.appendTo("logs/a.json", "[\n{\"title\":")
	s.settle("logs/a.json")
	s.appendTo("logs/b.json", cef(1)+"\n")
	s.awaitAlerts(1, 1)
	if got := s.awaitState("eve", federation.SourceIncomplete); got.Gaps != 1 {
		t.Errorf("got %+v", got)
	}
}

func TestExportsWithSameStartAreBothRead(t *testing.T) {
	t.Parallel()
	s := newSite(t, "{name: exports, file: 'export-*.log'}")
	start := strings.Replace(cef(1), "dst=", "rt=1796119200000 msg="+strings.Repeat("x", 5000)+" dst=", 1) + "\n"
	s.appendTo("export-1.log", start+cef(2)+"\n")
	s.start("alertintake", "sources")
	s.awaitAlerts(1, 2)
	s.appendTo("export-2.log", start+cef(3)+"\n")
	s.awaitAlerts(1, 3)
}
