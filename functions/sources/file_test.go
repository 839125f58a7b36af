//go:build linux

package sources_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/testprogram"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func (s *site) appendTo(name, text string) {
	s.t.Helper()
	f, err := os.OpenFile(s.path(name), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		s.t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteString(text); err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) appendRecords(from, to int) {
	s.t.Helper()
	for i := from; i <= to; i++ {
		s.appendTo("fw.log", cef(i)+"\n")
	}
}

// awaitLine waits until the stored cursor of the only source is after a line.
func (s *site) awaitLine(n int) {
	s.t.Helper()
	natstest.Eventually(s.t, fmt.Sprint("the cursor is after line ", n), func() bool {
		all, err := s.store.Sources(s.t.Context())
		return err == nil && len(all) == 1 && strings.Contains(all[0].Cursor, fmt.Sprintf(`"line":%d,`, n))
	})
}

func TestLogrotateWhileSiteIsDownLosesNothingAndLostFileIsGap(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	logrotate := testprogram.Find(t, "logrotate")
	s := newSite(t, "{name: fw, file: fw.log}")
	rotate := func(how string) {
		write(t, s.path("rotate.conf"), s.path("fw.log")+" {\nrotate 9\ncompress\n"+how+"\n}\n")
		if out, err := exec.Command(logrotate, "-f", "-s", s.path("rotate.state"), s.path("rotate.conf")).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	s.appendRecords(1, 10)
	_, stop := s.start("alertintake", "sources")
	s.awaitLine(10)
	stop()

	s.appendRecords(11, 20)
	rotate("copytruncate")
	s.appendRecords(21, 30)
	rotate("create")
	s.appendRecords(31, 42)
	_, stop = s.start("alertintake", "sources")
	s.awaitAlerts(1, 42)
	s.awaitLine(12)
	s.await("fw", "it has read each record once", func(o federation.SourceStatus) bool {
		return o.New+o.Known == 42 && o.State == federation.SourceOK
	})
	stop()

	s.appendRecords(43, 50)
	if err := os.Remove(s.path("fw.log")); err != nil {
		t.Fatal(err)
	}
	s.appendRecords(51, 60)
	s.start("alertintake", "sources")
	s.awaitAlerts(51, 60)
	if got := s.awaitState("fw", federation.SourceIncomplete); got.Gaps != 1 || !strings.Contains(got.LastError, "after its line 12") {
		t.Errorf("got %+v", got)
	}
	s.advance(25 * time.Hour)
	s.awaitState("fw", federation.SourceOK)
}

func TestFileSourceShowsEachStateAndRecovers(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := newSite(t, "{name: fw, file: fw.log, silent_after: 3h}, {name: far, file: fw.log, host: other.invalid}, "+
		"{key: splunk, silent_after: 3h}")
	s.start("sources")
	if got := s.awaitState("fw", federation.SourceFailing); !strings.Contains(got.Problem, "fw.log: no such file") {
		t.Errorf("got %+v", got)
	}
	s.awaitState("far", federation.SourceStopped)

	s.appendTo("fw.log", cef(1)+"\n"+`{"event_type":"flow"}`+"\n"+`{"door":"Alert 2"}`+"\n")
	s.await("fw", "the records wait", func(o federation.SourceStatus) bool {
		return strings.Contains(o.Problem, "no replica of the function alertintake")
	})
	s.start("alertintake")
	s.await("fw", "it has counted each record", func(o federation.SourceStatus) bool {
		return o.State == federation.SourceRejecting && o.New+o.Known == 1 && o.Skipped == 1 && o.Rejected == 1
	})
	if got := s.rejected("fw"); len(got) != 1 || got[0].Where != "fw.log, line 3" || got[0].Text != `{"door":"Alert 2"}` ||
		!strings.Contains(got[0].Reason, "no format fits") {
		t.Errorf("the rejected records are %+v", got)
	}

	natstest.Eventually(t, "the site knows since when it expects the key", func() bool {
		all, err := s.store.Sources(t.Context())
		return err == nil && len(all) == 2
	})
	s.advance(4 * time.Hour)
	s.awaitState("fw", federation.SourceSilent)
	s.awaitState("key:splunk", federation.SourceSilent)

	s.configure("{name: fw}")
	if got := s.awaitState("SOURCES_FILE", federation.SourceFailing); !strings.Contains(got.Problem, "sources[0].file") {
		t.Errorf("got %+v", got)
	}
	s.appendRecords(3, 3)
	s.awaitAlerts(3, 3) // the last valid file stays in force
	s.awaitState("fw", federation.SourceOK)

	s.configure("{name: doors, file: doors.log, format: doors}")
	s.appendTo("doors.log", `{"door":"Alert 4"}`+"\n")
	s.await("doors", "it lacks its format", func(o federation.SourceStatus) bool { return strings.Contains(o.Problem, `format "doors"`) })
	write(t, filepath.Join(s.environ["INGEST_MAPPINGS_DIR"], "doors.yaml"), "{format: doors, title: door}")
	s.awaitAlerts(4, 4)
	s.awaitState("doors", federation.SourceOK)
}

func TestAlertsGetLabelOfSourceUnlessTheirOwnIsStricter(t *testing.T) {
	t.Parallel()
	s := newSite(t, "{name: fw, file: fw.log, tlp: amber+strict}")
	for i, own := range []string{"", `,"tlp":"green"`, `,"tlp":"TLP:RED"`} {
		s.appendTo("fw.log", fmt.Sprintf(`{"title":"Alert %d","severity":"high","source":"edr"%s}`+"\n", i, own))
	}
	s.start("alertintake", "sources")
	all := s.awaitAlerts(0, 2)
	for i, want := range []federation.TLP{"amber+strict", "amber+strict", "red"} {
		if got := all[fmt.Sprint("Alert ", i)].TLP; got != want {
			t.Errorf("alert %d has the label %s, want %s", i, got, want)
		}
	}
}

func TestSecondReplicaContinuesFileOfFirst(t *testing.T) {
	t.Parallel()
	s := newSite(t, "{name: fw, file: fw.log}")
	s.appendRecords(1, 5)
	s.start("alertintake")
	_, stopFirst := s.start("sources")
	s.await("fw", "it has read the file", func(o federation.SourceStatus) bool { return o.New+o.Known >= 5 })
	s.start("sources")
	s.appendRecords(6, 10)
	stopFirst()
	s.appendRecords(11, 15)
	s.awaitAlerts(1, 15)
}

func TestSourceIsNotSilentRightAfterStart(t *testing.T) {
	t.Parallel()
	s := newSite(t, "{key: splunk, silent_after: 3h}")
	_, stop := s.start("sources")
	natstest.Eventually(t, "the site knows since when it expects the key", func() bool {
		all, err := s.store.Sources(t.Context())
		return err == nil && len(all) == 1
	})
	stop()
	s.advance(4 * time.Hour)
	s.start("sources")
	s.await("key:splunk", "it is not silent", func(o federation.SourceStatus) bool { return o.State != federation.SourceSilent })
	s.advance(time.Minute)
	s.awaitState("key:splunk", federation.SourceSilent)
}
