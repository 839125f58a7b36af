// Package filetransfer writes and reads the files of a site through its function sitelog. A caller holds only a small
// part of a file in memory.
package filetransfer

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"hash"
	"io"
	"net/http"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const (
	// chunkTimeout limits the time for storing or reading a part of a file.
	chunkTimeout = 10 * time.Second
	// fetchTimeout limits the time for reading a chunk that is missing at this site. It is long, because the site may have
	// to ask several others, over slow links.
	fetchTimeout = 40 * time.Second
)

// Write stores the content of r as a file at the site of the bus. The site deletes the file after a day unless an entry
// of the site log names it. The error is TooLarge if the content exceeds [federation.MaxFile].
//
// The request that ctx serves gets no audit record from this call, because only the entry that names the file is a
// change that people can see.
func Write(ctx context.Context, bus *function.Bus, r io.Reader) (ask.File, error) {
	ctx = access.WithChangeRecord(ctx, nil)
	part := ask.FilePart{Upload: uuid.New().String()}
	sum, buffer := sha256.New(), make([]byte, ask.MaxFilePart)
	for size := int64(0); ; {
		n, err := io.ReadFull(r, buffer)
		isLast := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
		if limit := (*http.MaxBytesError)(nil); errors.As(err, &limit) {
			return ask.File{}, TooLarge()
		}
		if err != nil && !isLast {
			return ask.File{}, fault.New(fault.Malformed, "the file is incomplete: %v", err)
		}
		if size += int64(n); size > federation.MaxFile {
			return ask.File{}, TooLarge()
		}
		part.Data = buffer[:n]
		sum.Write(part.Data)
		if n > 0 || size == 0 {
			if _, err := send(ctx, bus, ask.StoreFilePart, part, chunkTimeout); err != nil {
				return ask.File{}, err
			}
		}
		if isLast {
			file := ask.File{SHA256: hex.EncodeToString(sum.Sum(nil)), Size: size}
			return send(ctx, bus, ask.FinishFile, ask.FinishedUpload{Upload: part.Upload, File: file}, chunkTimeout)
		}
		part.First += n / federation.FileChunk
	}
}

// TooLarge returns the error for a file that exceeds [federation.MaxFile].
func TooLarge() error {
	return fault.New(fault.TooLarge, "the file is larger than %d MB", federation.MaxFile>>20)
}

func send[Req, Res any](ctx context.Context, bus *function.Bus, e ask.Endpoint[Req, Res], req Req,
	timeout time.Duration) (Res, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return function.Ask(ctx, bus, bus.Site().ID, e, req)
}

// Reader reads a file chunk by chunk. It returns the last chunk only if the whole content has the right SHA-256.
type Reader struct {
	Size int64 // of the whole file in bytes

	ctx       context.Context //nolint:containedctx // an io.Reader has no other way to get it
	bus       *function.Bus
	sha256    string
	sum       hash.Hash
	isMissing bool   // at the site of the bus, or a part of it
	read      int64  // number of bytes in the chunks that were requested
	pending   []byte // rest of the last chunk
}

// Open returns a reader for a file. If the file is missing at the site of the bus, the site fetches it from other sites
// while it is read. The error is NotFound or Unavailable if no site returns the file.
func Open(ctx context.Context, bus *function.Bus, sum string) (*Reader, error) {
	r := &Reader{ctx: ctx, bus: bus, sha256: sum, sum: sha256.New()}
	return r, r.next()
}

// ReadAll returns the content of a file of at most limit bytes; see [Open].
func ReadAll(ctx context.Context, bus *function.Bus, sum string, limit int64) ([]byte, error) {
	file, err := Open(ctx, bus, sum)
	if err != nil {
		return nil, err
	}
	if file.Size > limit {
		return nil, fault.New(fault.TooLarge, "the file has %d bytes, allowed are %d", file.Size, limit)
	}
	return io.ReadAll(file)
}

// next requests the next chunk.
func (r *Reader) next() error {
	q := ask.FileChunkQuery{SHA256: r.sha256, Number: int(r.read / federation.FileChunk)}
	endpoint, timeout := ask.FileChunk, chunkTimeout
	if r.isMissing {
		endpoint, timeout = ask.FetchFileChunk, fetchTimeout
	}
	chunk, err := send(r.ctx, r.bus, endpoint, q, timeout)
	if fault.Is(err, fault.NotFound) && !r.isMissing {
		r.isMissing = true
		return r.next()
	}
	if err != nil {
		return err
	}
	if r.read == 0 {
		r.Size = chunk.Size
	}
	r.sum.Write(chunk.Data)
	r.read += int64(len(chunk.Data))
	isWhole := len(chunk.Data) == federation.FileChunk || r.read == r.Size
	if chunk.Size != r.Size || r.read > r.Size || !isWhole ||
		r.read == r.Size && hex.EncodeToString(r.sum.Sum(nil)) != r.sha256 {
		if !r.isMissing {
			return fault.New(fault.Unavailable, "the file %s is damaged at this site: attach it again to repair it", r.sha256)
		}
		return fault.New(fault.Unavailable, "a site returned wrong content for the file %s: try again", r.sha256)
	}
	r.pending = chunk.Data
	return nil
}

// Read implements [io.Reader].
func (r *Reader) Read(p []byte) (int, error) {
	if len(r.pending) == 0 {
		if r.read == r.Size {
			return 0, io.EOF
		}
		if err := r.next(); err != nil {
			return 0, err
		}
	}
	n := copy(p, r.pending)
	r.pending = r.pending[n:]
	return n, nil
}
