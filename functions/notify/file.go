package notify

import (
	"log/slog"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/internal/reload"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// watchedFile is the file with the targets. A changed file applies without a restart.
type watchedFile struct {
	path    string
	log     *slog.Logger
	targets *reload.Files[target.File]
}

func newWatchedFile(path string, log *slog.Logger) *watchedFile {
	return &watchedFile{path, log, reload.New(func() (*target.File, error) { return target.Read(path) }, path)}
}

// read returns the last valid version of the file. It logs once if a new version is not valid. The error is Unavailable
// if there has been no valid version, so that events wait until the file is correct.
func (w *watchedFile) read() (*target.File, error) {
	valid, loaded, err := w.targets.Read()
	if valid == nil {
		return nil, fault.New(fault.Unavailable, "%v", err)
	}
	if loaded && err != nil {
		w.log.Error("invalid notification targets, the last valid ones stay in force", "file", w.path, "error", err)
	}
	return valid, nil
}
