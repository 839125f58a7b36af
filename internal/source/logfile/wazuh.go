package logfile

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"
)

// wazuhFile matches the month, the day and the counter in the path of a file with the alerts of Wazuh.
var wazuhFile = regexp.MustCompile(`^(\d{4}/\w{3})/ossec-alerts-(\d\d)(-\d{3})?\.json(?:\.gz)?$`)

// maxWazuhFiles limits the files that are opened, because Wazuh never deletes one.
const maxWazuhFiles = 500

// scanWazuh returns the rotated files of Wazuh's alerts.json, oldest first. That file is a hard link to the newest one,
// such as 2026/Dec/ossec-alerts-30.json. The names decide the order, because the compression changes the times.
func scanWazuh(path string) (found []rotatedFile) {
	if filepath.Base(path) != "alerts.json" {
		return nil
	}
	dir, byDate := filepath.Dir(path), map[string]string{}
	names, _ := fs.Glob(os.DirFS(dir), "2???/???/ossec-alerts-*") // only an invalid pattern is an error
	for _, name := range slices.Backward(names) {                 // a file wins over its unfinished .gz
		if m := wazuhFile.FindStringSubmatch(name); m != nil {
			if month, err := time.Parse("2006/Jan", m[1]); err == nil {
				byDate[month.Format("200601")+m[2]+m[3]] = filepath.Join(dir, name)
			}
		}
	}
	dates := slices.Sorted(maps.Keys(byDate))
	for _, date := range dates[max(0, len(dates)-maxWazuhFiles):] {
		if info, err := os.Stat(byDate[date]); err == nil && info.Mode().IsRegular() {
			found = append(found, rotatedFile{byDate[date], info})
		}
	}
	return found
}
