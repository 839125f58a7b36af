package source

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/source/logfile"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// CheckFiles returns an error if a file that the source names cannot be used. It connects to nothing.
func (s Source) CheckFiles() (err error) {
	switch s.Kind() {
	case federation.SourceFile:
		err = checkLog(s.File)
	case federation.SourceSyslog:
		_, err = s.serverTLS(slog.New(slog.DiscardHandler))
	case federation.SourcePoll:
		_, err = s.pollClient(time.Now)
	case federation.SourceIndicators:
		if _, _, err = s.connection(); err == nil && !isURL(s.Indicators) {
			_, err = os.Stat(s.Indicators)
		}
	default:
	}
	return err
}

// checkLog returns an error unless path names a regular file or a folder that can be read. Opening a pipe would block.
func checkLog(path string) error {
	if folder, ok := logfile.FolderAt(path); ok {
		_, err := folder.List()
		return err
	}
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) && strings.ContainsAny(path, "?[%") {
		return fmt.Errorf("%w; the only wildcard is *", err)
	}
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file: name the current file of a log, a folder or a wildcard", path)
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return f.Close()
}

// RunsOn reports whether a process on the machine with this name may run the source.
func (s Source) RunsOn(hostname string) bool {
	return s.Host == "" || strings.EqualFold(s.Host, hostname)
}
