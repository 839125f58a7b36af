package feed

import (
	"hash/maphash"
	"io"

	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// MaxValues is the highest number of different values in a source, and also of its rejected values.
const MaxValues = 150_000

// Further limits of a source. They apply while it is read, and docs/reference/limits.md lists them.
const (
	maxFile    = 256 << 20 // bytes of a file, before and after decompression
	maxZIP     = 32 << 20  // bytes of a ZIP archive, which is read from its end
	maxPart    = 8 << 20   // bytes of a line, or of a value in JSON that is no list of objects or attributes
	maxRest    = 16 << 20  // bytes of all such values in one object, such as the manifest of a MISP feed
	maxLines   = 1_000_000 // lines of a text or a table, and indicators of STIX
	maxColumns = 20_000    // cells in a row; a spreadsheet can fill each row up to 16,384
	maxText    = 32 << 20  // bytes of all different values
	maxExcerpt = 300       // bytes that are kept of a rejected value
)

// usage counts the memory that the values of a source need.
type usage struct {
	unchecked   int               // bytes of the values since the last call of compact
	reasonBytes int               // of the different reasons
	reasons     map[string]string // the recent ones, because the values of one report have the same
}

func (s Source) exceeds(limit int, what string) error {
	return fault.New(fault.TooLarge, "%s has more than %d %s, which is the limit", s.Name(), limit, what)
}

// checkGrowth returns an error if the part of a source that has been read is too large. It lets duplicates gather, so
// that it can be called for each row.
func (l *List) checkGrowth(s Source) error {
	if len(l.Items) > MaxValues+MaxValues/8 || s.usage.unchecked > maxText/8 ||
		max(len(l.Rejected), len(l.Damaged)) > MaxValues {
		return l.compact(s)
	}
	return nil
}

// compact removes duplicates, and returns an error if too many values remain. The last of several equal values counts,
// with the strictest of their labels.
func (l *List) compact(s Source) error {
	last := make(map[[2]string]int32, min(len(l.Items), MaxValues))
	for i, item := range l.Items {
		if earlier, ok := last[item.key()]; ok {
			l.Items[i].TLP = label.Strictest(l.Items[earlier].TLP, item.TLP)
		}
		if last[item.key()] = int32(i); len(last) > MaxValues {
			return s.exceeds(MaxValues, "values")
		}
	}
	distinct, size := l.Items[:0], 0
	for i, item := range l.Items {
		if last[item.key()] == int32(i) {
			distinct, size = append(distinct, item), size+len(item.Value)
		}
	}
	if s.usage.unchecked = 0; size > maxText {
		return s.exceeds(maxText, "bytes in its values")
	}
	if l.Items = distinct; max(len(l.Rejected), len(l.Damaged)) > MaxValues {
		return s.exceeds(MaxValues, "rejected values")
	}
	return nil
}

func (i Item) key() [2]string { return [2]string{i.Type, i.Value} }

var seed = maphash.MakeSeed()

// hashOf returns a key that takes less memory than its text.
func hashOf(text string) uint64 { return maphash.String(seed, text) }

// limitedReader fails after a number of bytes.
type limitedReader struct {
	r           io.Reader
	size, limit int
	err         error
}

func (s Source) limited(r io.Reader, limit int, what string) *limitedReader {
	return &limitedReader{r: r, limit: limit, err: s.exceeds(limit, what)}
}

func (l *limitedReader) Read(p []byte) (int, error) {
	n, err := l.r.Read(p)
	if l.size += n; l.size > l.limit {
		return 0, l.err
	}
	return n, err
}
