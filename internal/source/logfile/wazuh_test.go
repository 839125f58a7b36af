package logfile

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestWazuhLogIsReadWholeAfterStopAcrossMidnight(t *testing.T) {
	l, dir := newLog(t), t.TempDir()
	l.path = filepath.Join(dir, "alerts.json")
	begin := func(month, day string) string {
		name := filepath.Join(dir, month, "ossec-alerts-"+day+".json")
		l.check(errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, nil, 0o600),
			os.WriteFile(name+".sum", []byte("checksums\n"), 0o600), os.RemoveAll(l.path), os.Link(name, l.path)))
		l.write(10)
		return name
	}
	l.pack(begin("2026/Nov", "29"))
	first := begin("2026/Nov", "30")
	l.restart()
	l.expect(11, 15)
	l.stop()
	l.pack(begin("2026/Nov", "30-001"))
	l.check(os.WriteFile(begin("2026/Dec", "01")+".gz", []byte{0x1f, 0x8b}, 0o600))
	begin("2026/Dec", "02")
	l.check(os.Chtimes(first, time.Time{}, time.Now().Add(time.Minute)))
	l.pack(first)
	l.restart()
	l.expect(16, 50)
	begin("2027/Jan", "01")
	l.expect(51, 60)
	l.expectGaps()
}
