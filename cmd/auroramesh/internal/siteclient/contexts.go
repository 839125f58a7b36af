package siteclient

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/kit/atomicfile"
	"github.com/auroramesh/auroramesh/internal/kit/textfile"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// SavedSite is a site that the user has saved under a name.
type SavedSite struct {
	URL        string `json:"url"`
	APIKeyFile string `json:"api_key_file,omitempty"`
}

// contextFile returns the path of the file with the saved sites.
func contextFile() (string, error) {
	dir, err := os.UserConfigDir()
	if err != nil {
		return "", fmt.Errorf("finding the saved sites: %w", err)
	}
	return filepath.Join(dir, "auroramesh", "contexts.json"), nil
}

// ReadContexts returns the saved sites by name.
func ReadContexts() (map[string]SavedSite, error) {
	path, err := contextFile()
	if err != nil {
		return nil, err
	}
	all := map[string]SavedSite{}
	data, err := textfile.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return all, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &all)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the saved sites in %s: %w", path, err)
	}
	return all, nil
}

// WriteContexts replaces the file with the saved sites.
func WriteContexts(all map[string]SavedSite) error {
	path, err := contextFile()
	if err != nil {
		return err
	}
	data, err := json.MarshalIndent(all, "", "  ")
	if err == nil {
		err = os.MkdirAll(filepath.Dir(path), 0o700)
	}
	if err == nil {
		err = atomicfile.Write(path, append(data, '\n'))
	}
	if err != nil {
		return fmt.Errorf("saving the sites: %w", err)
	}
	return nil
}

// FindContext returns a saved site. If it does not exist, the error lists the existing names.
func FindContext(name string) (SavedSite, error) {
	all, err := ReadContexts()
	if err != nil {
		return SavedSite{}, err
	}
	if site, ok := all[name]; ok {
		return site, nil
	}
	if len(all) == 0 {
		return SavedSite{}, fault.New(fault.NotFound, "no site is saved as %q: run auroramesh context add %s --url URL",
			name, name)
	}
	return SavedSite{}, fault.New(fault.NotFound, "no site is saved as %q: use %s", name,
		strings.Join(slices.Sorted(maps.Keys(all)), ", "))
}
