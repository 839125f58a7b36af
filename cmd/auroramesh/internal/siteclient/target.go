package siteclient

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/internal/kit/textfile"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// target is the address of a site and the key for it.
type target struct{ url, key string } // the URL is empty for the site on this machine

// target returns the site that the flags select. Flags have precedence over variables. If a flag selects the site, the
// variables with an API key are ignored, because that key may belong to another site.
func (s Flags) target() (target, error) {
	isFlag := func(value string, variables ...string) bool {
		return value != "" && !slices.ContainsFunc(variables, func(v string) bool { return os.Getenv(v) == value })
	}
	base := isFlag(s.APIBase, "AURORAMESH_API_BASE", "AURORA_API")
	saved := isFlag(s.Context, "AURORAMESH_CONTEXT")
	if s.APIBase != "" && s.Context != "" && base == saved {
		return target{}, badfield.Error("the site is not clear",
			"context", s.Context, "either a saved site or an address (--api-base or AURORAMESH_API_BASE), but not both")
	}
	file := s.APIKeyFile
	if s.Context == "" || base {
		key, err := ReadKey(s.APIKey, file)
		return target{s.APIBase, key}, err
	}
	site, err := FindContext(s.Context)
	if err != nil {
		return target{}, err
	}
	key := s.APIKey
	if saved && !isFlag(key, "AURORAMESH_API_KEY") {
		key = ""
	}
	if saved && !isFlag(file, "AURORAMESH_API_KEY_FILE") {
		file = ""
	}
	if key == "" {
		file = cmp.Or(file, site.APIKeyFile)
	}
	key, err = ReadKey(key, file)
	return target{site.URL, key}, err
}

// ReadKey returns the given API key or, if it is empty, the one in the file.
func ReadKey(key, file string) (string, error) {
	if key != "" || file == "" {
		return key, nil
	}
	data, err := textfile.Read(file)
	var wrong fault.Fields
	if err != nil {
		wrong.Add("api-key-file", file, "a file that can be read ("+reason(err)+")")
		return "", wrong.Err("the API key cannot be read")
	}
	key = strings.TrimSpace(string(data))
	if key == "" || strings.ContainsAny(key, " \t\r\n") {
		wrong.Add("api-key-file", file, "a file that contains only the API key")
		return "", wrong.Err("the API key cannot be read")
	}
	return key, nil
}

// reason returns the cause of a file error without the path.
func reason(err error) string {
	if path, ok := errors.AsType[*fs.PathError](err); ok {
		return path.Err.Error()
	}
	return err.Error()
}
