package feed

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io"
	"regexp"
	"slices"

	"github.com/auroramesh/auroramesh/internal/kit/compression"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// accompanyingFile matches the files of an archive that are not the list.
var accompanyingFile = regexp.MustCompile(`(?i)/$|(^|/)(__MACOSX/|\.|readme|licen[sc]e)`)

// compressedSuffix matches the extension of a compressed file.
var compressedSuffix = regexp.MustCompile(`\.(gz|bz2|zst)$`)

// unpack returns the content and the name of a compressed file, or of the file in a ZIP archive. It returns other data
// and their name unchanged.
func (s Source) unpack(packed io.Reader) (r io.Reader, name string, err error) {
	damaged := func(err error) error { return fault.New(fault.Invalid, "%s is a damaged archive: %v", s.Name(), err) }
	start, packed, err := peek(packed)
	if err != nil {
		return nil, "", s.readError(err)
	}
	switch format, _ := compression.Detect(start); {
	case format.Memory > 0:
		if r, err = format.NewReader(packed, compression.SmallWindow); err != nil {
			return nil, "", damaged(err)
		}
		return r, compressedSuffix.ReplaceAllString(s.path(), ""), nil
	case format.Name == "ZIP":
		data, err := io.ReadAll(s.limited(packed, maxZIP, "bytes as a ZIP archive"))
		if err != nil {
			return nil, "", s.readError(err)
		}
		archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
		if err != nil {
			return nil, "", damaged(err)
		}
		files := slices.DeleteFunc(archive.File, func(f *zip.File) bool { return accompanyingFile.MatchString(f.Name) })
		if len(files) != 1 {
			return nil, "", fault.New(fault.Invalid,
				"%s is an archive with %d files: import one of them, or save a spreadsheet as CSV", s.Name(), len(files))
		}
		if r, err = files[0].Open(); err != nil { // it holds only memory
			return nil, "", damaged(err)
		}
		return r, files[0].Name, nil
	default:
		return packed, s.path(), nil
	}
}

// peek returns the first bytes of r, and a reader for all of it.
func peek(r io.Reader) (start []byte, whole io.Reader, err error) {
	start, err = io.ReadAll(io.LimitReader(r, compression.HeadSize))
	return start, io.MultiReader(bytes.NewReader(start), r), err
}

func (s Source) readError(err error) error {
	if fault.Is(err, fault.TooLarge) {
		return err
	}
	return fmt.Errorf("reading %s: %w", s.Name(), err)
}
