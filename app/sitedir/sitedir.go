// Package sitedir finds the directory of the site on this machine, and reads the settings in it.
package sitedir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Variable is the environment variable with the path of the directory. The flag --dir sets it.
const Variable = "AURORAMESH_DIR"

// The directories that the packages create.
const (
	system     = "/etc/auroramesh"
	systemData = "/var/lib/auroramesh"
)

// Find returns the absolute path of the directory of the site, which may not exist yet: the one in [Variable], or else
// the one whose site.env the user has loaded, or else that of the packages if it exists, or else that of the user.
func Find() (enrol.Dir, error) {
	dir := os.Getenv(Variable)
	if loaded := os.Getenv("FEDERATION_IDENTITY_DIR"); dir == "" && loaded != "" {
		if _, err := os.Stat(enrol.Dir(loaded).File(enrol.EnvFile)); err == nil { //nolint:gosec // the user names it
			dir = loaded
		}
	}
	if dir != "" {
		abs, err := filepath.Abs(dir)
		return enrol.Dir(abs), err
	}
	if _, err := os.Stat(system); err == nil {
		return system, nil
	}
	config, err := os.UserConfigDir()
	if err != nil {
		return "", fault.New(fault.NotFound, "the directory of the site is unknown (%v): use --dir or %s", err, Variable)
	}
	return enrol.Dir(filepath.Join(config, "auroramesh", "site")), nil
}

// Open returns the directory of the site and the site in it. The error is NotFound if there is none.
func Open() (enrol.Dir, enrol.Site, error) {
	dir, err := Find()
	if err != nil {
		return "", enrol.Site{}, err
	}
	s, err := dir.Read()
	if err == nil && s.ID == "" {
		err = noSite(dir)
	}
	return dir, s, err
}

func noSite(dir enrol.Dir) error {
	return fault.New(fault.NotFound, "%s contains no site: name its directory with --dir, or create it with "+
		"`auroramesh init`, `auroramesh join` or `auroramesh serve`", dir)
}

// DataDir returns the default directory for the database and for JetStream of the site in dir.
func DataDir(dir enrol.Dir) string {
	if dir == system {
		return systemData
	}
	return string(dir)
}

// HasService reports whether the systemd unit of the package runs the site in dir.
func HasService(dir enrol.Dir) bool {
	return dir == system && slices.ContainsFunc([]string{"/usr/lib", "/lib", "/etc"}, func(parent string) bool {
		_, err := os.Stat(parent + "/systemd/system/auroramesh.service")
		return err == nil
	})
}

// Command returns a command line for the same site as that of this process, for the user to copy.
func Command(args string) string { return CommandWith(OwnVariables(), args) }

// CommandWith is [Command] for a process with the given variables.
func CommandWith(variables map[string]string, args string) string {
	line := "auroramesh " + args
	if dir := variables[Variable]; dir != "" {
		line += " --dir " + dir
	}
	if variables["SUDO_USER"] != "" {
		line = "sudo " + line
	}
	return line
}

// OwnVariables returns the environment variables of the process.
func OwnVariables() map[string]string {
	env := map[string]string{}
	for _, pair := range os.Environ() {
		name, value, _ := strings.Cut(pair, "=")
		env[name] = value
	}
	return env
}

// Environ returns the variables of the process, completed by the settings in the directory of the site. Unless the user
// has named the directory, it is ignored if it does not exist, or if the variables describe a site themselves.
func Environ() (map[string]string, error) {
	own := OwnVariables()
	named := own[Variable] != ""
	if !named && isSet(own, "FEDERATION_SITE_ID", "NATS_URL") {
		return own, nil
	}
	dir, err := Find()
	if fault.Is(err, fault.NotFound) {
		return own, nil
	}
	if err != nil {
		return nil, err
	}
	all, err := Read(dir)
	notNeeded := errors.Is(err, fs.ErrPermission) && isSet(own, "DATABASE_URL", "FEDERATION_IDENTITY_DIR")
	if !named && (fault.Is(err, fault.NotFound) || notNeeded) {
		return own, nil
	}
	return all, err
}

// Settings returns the settings in the variables of [Environ].
func Settings() (settings.Settings, error) {
	all, err := Environ()
	if err != nil {
		return settings.Settings{}, err
	}
	return settings.Load(all)
}

// Read is [ReadWith] for the variables of the process.
func Read(dir enrol.Dir) (map[string]string, error) {
	return ReadWith(dir, OwnVariables())
}

// ReadWith returns the variables in own, completed by those in the site.env of a directory. If other machines can reach
// the API and HTTP_AUTH is not set, the variables require keys and TLS.
func ReadWith(dir enrol.Dir, own map[string]string) (map[string]string, error) {
	text, err := enrol.ReadSettings(dir.File(enrol.EnvFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, noSite(dir)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the settings of the site: %w", err)
	}
	all, err := Merge(string(text), own)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir.File(enrol.EnvFile), err)
	}
	all[Variable] = string(dir)
	if listen := all["HTTP_LISTEN"]; listen == "" || settings.Loopback(listen) || isSet(all, "HTTP_AUTH") {
		return all, nil
	}
	all["HTTP_AUTH"] = string(access.Required)
	if all["HTTP_TLS_CERT_FILE"] == "" {
		s, err := dir.Read()
		if err != nil {
			return nil, err
		}
		all["HTTP_TLS_CERT_FILE"], all["HTTP_TLS_KEY_FILE"] = s.CertFile, s.KeyFile
	}
	return all, nil
}

// Export puts variables into the environment of the process, for the libraries that read their own, such as
// HTTPS_PROXY. It deletes those that only an earlier call had. own has the variables with which the process has
// started. They are not set again, because the process deletes some after their use.
func Export(all, own map[string]string) error {
	for name := range OwnVariables() {
		if _, stays := all[name]; stays {
			continue
		}
		if err := os.Unsetenv(name); err != nil {
			return fmt.Errorf("deleting the variable %s: %w", name, err)
		}
	}
	for name, value := range all {
		isOwn := value != "" && value == own[name]
		if isOwn || name == "" { // Windows has variables without a name
			continue
		}
		if err := os.Setenv(name, value); err != nil {
			return fmt.Errorf("setting %s: %w", name, err)
		}
	}
	return nil
}

// isSet reports whether one of the settings has a value, or a file with its value.
func isSet(all map[string]string, names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		return all[name] != "" || all[name+settings.FileSuffix] != ""
	})
}

// Explain adds the solution to an error about a missing permission for a file of the site.
func Explain(err error) error {
	denied, ok := errors.AsType[*fs.PathError](err)
	if !ok || !errors.Is(denied, fs.ErrPermission) || fault.Of(err).Code != fault.Internal {
		return err
	}
	dir, notFound := Find()
	if notFound != nil {
		return err
	}
	for _, parent := range []string{string(dir), systemData} {
		if rel, failed := filepath.Rel(parent, denied.Path); failed == nil && filepath.IsLocal(rel) {
			return fault.New(fault.Forbidden, "%v. This user lacks the permission for %s: run the command with sudo, "+
				"or name another directory with --dir", err, parent)
		}
	}
	return err
}
