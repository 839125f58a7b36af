// Package demofile writes and reads the file with which commands find the demo that runs on this machine.
package demofile

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// File describes the running demo. The demo writes this description to the user's cache directory, so that other
// commands on this machine can find the demo.
type File struct {
	// Control is the URL at which the proxies between the sites are controlled: see [linkproxy.Control].
	Control string `json:"control"`
	// Sites has the settings of each site by its ID, as environment variables.
	Sites map[string]map[string]string `json:"sites"`
}

// New returns the description of a demo.
func New(d *demo.Demo, control string) File {
	file := File{Control: control, Sites: map[string]map[string]string{}}
	for _, s := range d.Sites {
		file.Sites[string(s.ID().ID)] = s.Environ
	}
	return file
}

// Primary returns the ID of the primary site.
func (d File) Primary() string {
	for id, variables := range d.Sites {
		if variables["FEDERATION_SITE_TIER"] == string(federation.Primary) {
			return id
		}
	}
	return string(demo.SiteID(0))
}

// filePath returns the path of the file that describes the running demo.
func filePath() (string, error) {
	dir, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	return filepath.Join(dir, "auroramesh", "demo.json"), nil
}

// Write stores the description for other commands. If several demos run, the file describes the one that started last.
func (d File) Write() error {
	path, err := filePath()
	if err != nil {
		return err
	}
	data, err := json.Marshal(d)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return os.WriteFile(path, data, 0o600)
}

// Read reads the description of the demo that runs on this machine.
func Read() (d File, err error) {
	path, err := filePath()
	if err != nil {
		return d, fault.New(fault.NotFound, "no demo found (%v)", err)
	}
	data, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(data, &d)
	}
	if err != nil {
		return d, fault.New(fault.NotFound, "no demo runs here: start one with `auroramesh demo`")
	}
	return d, nil
}

// Remove deletes the file, unless another demo has replaced it.
func (d File) Remove() error {
	path, err := filePath()
	if err != nil {
		return nil //nolint:nilerr // there is no file
	}
	current, err := Read()
	if err != nil || current.Control != d.Control {
		return nil //nolint:nilerr // the file is not from this demo
	}
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
