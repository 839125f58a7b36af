package indicatorimport

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/internal/indicator/feed"
	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/internal/kit/compression"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Limits of a file with a list, in bytes after decompression.
const (
	maxFile = 128 << 20
	maxLine = 64 << 10
)

const invalidFile = "the file with the list is not valid"

// Decode reads and validates a file with one item per line, which may be compressed with gzip. It returns an error if
// the file is empty, damaged or too large, because importing a part of a list would withdraw the rest.
func Decode(r io.Reader) ([]ask.IndicatorInput, error) {
	plain, _, err := compression.Gunzip(r)
	if err != nil {
		return nil, readError(err)
	}
	limited := &io.LimitedReader{R: plain, N: maxFile + 1}
	lines := bufio.NewReaderSize(limited, maxLine)
	var items []ask.IndicatorInput
	for number, isLast := 1, false; !isLast; number++ {
		line, err := lines.ReadSlice('\n')
		switch isLast = errors.Is(err, io.EOF); {
		case limited.N == 0:
			return nil, fault.New(fault.TooLarge, "the file with the list exceeds the limit of %d bytes", maxFile)
		case errors.Is(err, bufio.ErrBufferFull):
			return nil, fault.New(fault.TooLarge, "line %d of the list exceeds the limit of %d bytes", number, maxLine)
		case err != nil && !isLast:
			return nil, readError(err)
		case len(bytes.TrimSpace(line)) == 0:
			continue
		case len(items) == feed.MaxValues:
			return nil, fault.New(fault.TooLarge, "the list exceeds the limit of %d values", feed.MaxValues)
		}
		item, err := decodeLine(line, "line "+strconv.Itoa(number))
		if err != nil {
			return nil, err
		}
		if last := len(items) - 1; last >= 0 && items[last].Reason == item.Reason {
			item.Reason = items[last].Reason // the values of one event share the memory of their reason
		}
		items = append(items, item)
	}
	if len(items) == 0 {
		return nil, badfield.Error(invalidFile, "sha256", "an empty file", "a file with at least one value")
	}
	return items, nil
}

// readError returns an Invalid error for a failure of gzip, and an error of the site unchanged.
func readError(err error) error {
	if _, ok := errors.AsType[*fault.Error](err); ok {
		return err
	}
	return badfield.Error(invalidFile, "sha256", err.Error(), "a complete file, as text or compressed with gzip")
}

// decodeLine returns the item in a line. The parameter place names the line in errors.
func decodeLine(line []byte, place string) (item ask.IndicatorInput, err error) {
	var wrong fault.Fields
	line = bytes.TrimSpace(line)
	decoder := json.NewDecoder(bytes.NewReader(line))
	decoder.DisallowUnknownFields()
	if decoder.Decode(&item) != nil || decoder.InputOffset() != int64(len(line)) {
		wrong.Add(place, string(line), "a JSON object with value, and optionally type, reason, until and tlp")
	} else if err := (ask.IndicatorImport{List: "-", Items: []ask.IndicatorInput{item}}).Validate(); err != nil {
		for _, f := range fault.Of(err).Fields {
			wrong.Add(place+": "+strings.TrimPrefix(f.Name, "items[0]."), f.Value, f.Allowed)
		}
	}
	return item, wrong.Err(invalidFile)
}
