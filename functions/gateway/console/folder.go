package console

import (
	"mime"
	"mime/multipart"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/sitelog/filetransfer"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// PolicyTryPath is the path of the form that tests a policy.
const PolicyTryPath = "/policy/try"

// readFolder stores the files of an uploaded folder while they arrive. It returns them with their paths relative to the
// folder that contains policy.yaml. Hidden files are ignored.
func (k *Console) readFolder(r *http.Request) (ask.PolicyFiles, error) {
	var all []federation.PolicyFile
	err := eachPart(r, func(part *multipart.Part) error {
		// FileName would remove the folder.
		_, params, _ := mime.ParseMediaType(part.Header.Get("Content-Disposition"))
		name := path.Clean("/" + strings.ReplaceAll(params["filename"], `\`, "/"))[1:]
		if name == "" || slices.ContainsFunc(strings.Split(name, "/"), func(s string) bool {
			return strings.HasPrefix(s, ".")
		}) {
			return nil
		}
		if len(all) == federation.MaxPolicyFiles {
			return fault.New(fault.Invalid, "the folder has more than %d files: choose one that contains only the policy",
				federation.MaxPolicyFiles)
		}
		stored, err := filetransfer.Write(r.Context(), k.Bus, part)
		all = append(all, federation.PolicyFile{Path: name, SHA256: stored.SHA256, Size: stored.Size})
		return err
	})
	if err != nil {
		return ask.PolicyFiles{}, err
	}
	return policyFolder(all)
}

// policyFolder returns the files in the highest folder that contains policy.yaml.
func policyFolder(all []federation.PolicyFile) (ask.PolicyFiles, error) {
	folder, found := "", false
	for _, f := range all {
		if dir, base := path.Split(f.Path); base == federation.PolicyRulesFile && (!found || len(dir) < len(folder)) {
			folder, found = dir, true
		}
	}
	if !found {
		return ask.PolicyFiles{}, fault.New(fault.Invalid, "the folder has no file %s", federation.PolicyRulesFile)
	}
	var files ask.PolicyFiles
	for _, f := range all {
		if name, ok := strings.CutPrefix(f.Path, folder); ok {
			f.Path = name
			files.Files = append(files.Files, f)
		}
	}
	return files, nil
}
