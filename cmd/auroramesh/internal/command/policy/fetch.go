package policy

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"path"
	"slices"

	"github.com/auroramesh/auroramesh/internal/kit/atomicfile"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// fetchFiles writes those sensor files of a policy that are missing in dir or have other content there.
func fetchFiles(ctx context.Context, client *apiclient.Client, dir *os.Root,
	p ask.PolicyInForce) (fetchedFiles, error) {
	fetched := fetchedFiles{Number: p.Number, Written: []string{}, Unchanged: []string{}}
	for _, f := range p.Files {
		if !slices.Contains(p.Rules.SensorFiles, f.Path) {
			continue
		}
		if sum, err := sumOf(dir, f.Path); err == nil && sum == f.SHA256 {
			fetched.Unchanged = append(fetched.Unchanged, f.Path)
			continue
		}
		if err := fetchFile(ctx, client, dir, f); err != nil {
			return fetched, fmt.Errorf("writing %s: %w", f.Path, err)
		}
		fetched.Written = append(fetched.Written, f.Path)
	}
	return fetched, nil
}

// sumOf returns the SHA-256 of a file.
func sumOf(dir *os.Root, name string) (string, error) {
	file, err := dir.Open(name)
	if err != nil {
		return "", err
	}
	defer file.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, file)
	return hex.EncodeToString(sum.Sum(nil)), err
}

// fetchFile downloads a file to a temporary name, checks its SHA-256 and renames it, so that a sensor never reads a
// part.
func fetchFile(ctx context.Context, client *apiclient.Client, dir *os.Root, f federation.PolicyFile) error {
	content, err := client.OpenPolicyFile(ctx, f)
	if err != nil {
		return err
	}
	defer func() { _ = content.Close() }() // all of it was read, or there is another error
	if err := dir.MkdirAll(path.Dir(f.Path), 0o755); err != nil {
		return err
	}
	return atomicfile.ReplaceIn(dir, f.Path, 0o644, func(file *os.File) error {
		_, err := io.Copy(file, content)
		return err
	})
}
