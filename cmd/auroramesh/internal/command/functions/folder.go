package functions

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const invalidFolder = "the directory is no release"

// readFolder returns the paths and sizes of the files that a directory releases, and the paths that it omits.
func readFolder(dir string) (files []federation.PolicyFile, omitted []string, _ error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, nil, badfield.Error(invalidFolder, "dir", dir, "a directory with the program run: "+err.Error())
	}
	defer root.Close()
	var wrong fault.Fields
	err = fs.WalkDir(root.FS(), ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil || path == ".":
			return err
		case isOmitted(d.Name()):
			if omitted = append(omitted, path); d.IsDir() {
				return fs.SkipDir
			}
		case !d.IsDir():
			info, err := root.Stat(path) // fails for a link that leaves the directory
			if err != nil || !info.Mode().IsRegular() || leadsToOmitted(dir, path) {
				wrong.Add("file", path, "a regular file, or a relative link to one within "+dir+" that is released too")
				break
			}
			if info.Size() > federation.MaxReleaseBytes {
				wrong.Add("file", path, fmt.Sprintf("at most %d MiB together", federation.MaxReleaseBytes>>20))
			}
			// The upload returns the hash. Until then, any valid one allows the other checks.
			files = append(files, federation.PolicyFile{Path: path, Size: info.Size(), SHA256: federation.PolicyDigest(nil)})
		}
		return nil
	})
	if err != nil {
		return nil, nil, fmt.Errorf("reading %s: %w", dir, err)
	}
	if err := wrong.Err(invalidFolder); err != nil {
		return nil, nil, err
	}
	if _, err := root.Stat(federation.ReleaseProgram); err != nil {
		return nil, nil, badfield.Error(invalidFolder, "dir", dir, "a directory that contains a program with the name run")
	}
	if err := federation.ValidateReleaseFiles(files); err != nil {
		return nil, nil, err
	}
	return files, omitted, checkProgram(root)
}

// isOmitted reports whether a name is that of a file which often contains secrets, or of the cache of Python, which
// would change the version.
func isOmitted(name string) bool {
	return strings.HasPrefix(name, ".") || strings.HasSuffix(name, ".env") || name == "__pycache__"
}

// leadsToOmitted reports whether a path is a link to an omitted file, or cannot be followed.
func leadsToOmitted(dir, path string) bool {
	top, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return true
	}
	target, err := filepath.EvalSymlinks(filepath.Join(top, path))
	if err != nil {
		return true
	}
	within, err := filepath.Rel(top, target)
	return err != nil || slices.ContainsFunc(strings.Split(within, string(filepath.Separator)), isOmitted)
}

// checkProgram returns an error if the program of a release is a text that no system can start.
func checkProgram(root *os.Root) error {
	f, err := root.Open(federation.ReleaseProgram)
	if err != nil {
		return err
	}
	defer f.Close()
	start, err := io.ReadAll(io.LimitReader(f, 256))
	if err != nil {
		return err
	}
	line, _, _ := bytes.Cut(start, []byte("\n"))
	isScript := bytes.HasPrefix(line, []byte("#!")) && !bytes.HasSuffix(line, []byte("\r"))
	if isBinary := bytes.Contains(start, []byte{0, 0}); isBinary || isScript {
		return nil
	}
	return badfield.Error(invalidFolder, "first line of run", string(line),
		"a line such as #!/usr/bin/env python3, in UTF-8 without a byte order mark and with Unix line ends")
}
