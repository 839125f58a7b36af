package notify

import (
	"log/slog"
	"strings"
	"sync/atomic"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/kit/reload"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// watchedFile is the file with the targets. A changed file applies without a restart.
type watchedFile struct {
	path    string
	log     *slog.Logger
	targets *reload.Files[target.File]
	logged  atomic.Value // text of the last error, or empty
}

func newWatchedFile(path string, log *slog.Logger) *watchedFile {
	load := func() (*target.File, error) {
		file, err := target.Read(path)
		if err != nil {
			return nil, err
		}
		for _, t := range file.Sorted() {
			if t.Alerts == nil {
				continue
			}
			for _, hint := range query.HintsOf(query.Stored(t.Alerts.Query)) {
				log.Warn("query of a notification target may be wrong", "target", t.Name, "hint", hint)
			}
		}
		return file, nil
	}
	return &watchedFile{path: path, log: log, targets: reload.New(load, path)}
}

// read returns the last valid version of the file. The error is Unavailable if there has been no valid version, so that
// events wait until the file is correct.
func (w *watchedFile) read() (*target.File, error) {
	valid, _, err := w.readWithProblem()
	return valid, err
}

// readWithProblem is read, and also returns why the present version is not valid, or an empty text. It logs each
// problem once. The text is for clients of the API, so it omits the values of fields: a URL can be a secret.
func (w *watchedFile) readWithProblem() (valid *target.File, problem string, err error) {
	valid, _, err = w.targets.Read()
	var details string
	if err != nil {
		details, problem = err.Error(), withoutValues(err)
		w.targets.Invalidate() // the cause can be in another file, such as a missing secret
	}
	if valid == nil {
		return nil, "", fault.New(fault.Unavailable, "%s", problem)
	}
	if w.logged.Swap(details) != details && err != nil {
		w.log.Error("invalid notification targets, the last valid ones stay in force", "file", w.path, "error", err)
	}
	return valid, problem, nil
}

// withoutValues returns the names of the invalid fields of err, or its text if it has none.
func withoutValues(err error) string {
	var names []string
	for _, f := range fault.Of(err).Fields {
		names = append(names, f.Name)
	}
	if len(names) == 0 {
		return err.Error()
	}
	return "invalid " + strings.Join(names, ", ") + ": auroramesh notify check shows the details"
}
