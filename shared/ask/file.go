package ask

import (
	"strconv"

	"github.com/auroramesh/auroramesh/internal/kit/uuids"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Endpoints of the function "sitelog" for files. Package filetransfer uses them to write and to read whole files.
var (
	StoreFilePart = Endpoint[FilePart, None]{
		Function: SiteLog, Name: "storechunk", Doc: "store the next chunks of an upload",
	}
	FinishFile = Endpoint[FinishedUpload, File]{
		Function: SiteLog, Name: "finishfile", Doc: "complete an upload after checking its size and SHA-256",
	}
	FileChunk = Endpoint[FileChunkQuery, FileData]{
		Function: SiteLog, Name: "chunk", Doc: "return a stored chunk of a file",
	}
	// FetchFileChunk is apart from FileChunk, because requests for stored files must not wait for other sites.
	FetchFileChunk = Endpoint[FileChunkQuery, FileData]{
		Function: SiteLog, Name: "fetchchunk",
		Doc: "return a chunk of a file, which is fetched from another site if it is missing",
	}
)

// FileNotFetched is the cause of the fault of [FetchFileChunk] if this site works, but no other site has returned the
// file.
const FileNotFetched = "file_not_fetched"

// PeerFile returns the endpoint with which a site reads a file of a peer. The parameter asker is the site that reads.
func PeerFile(asker federation.SiteID) Endpoint[PeerFileQuery, FileData] {
	return Endpoint[PeerFileQuery, FileData]{
		Function: SiteLog, Name: "file", Doc: "return a part of a file that a peer may have",
		Subject: func(asked federation.SiteID) string { return subject.Reconcile(asked, asker, "file") },
		Asker:   subject.ReconcilePeer,
	}
}

// File identifies a stored file.
type File struct {
	SHA256 string `json:"sha256"` // in lower-case hexadecimal digits
	Size   int64  `json:"size"`   // in bytes
}

// MaxFilePart is the maximum size of a part of an upload in bytes.
const MaxFilePart = 8 * federation.FileChunk

// FilePart is a part of an upload. It contains one or more chunks of [federation.FileChunk] bytes. Only the last chunk
// of the file can be smaller.
type FilePart struct {
	Upload string `json:"upload"` // a new UUID that the client chose
	First  int    `json:"first"`  // number of the first chunk, from 0
	Data   []byte `json:"data"`
}

// Validate returns an error for an invalid ID and for data outside the limits of a file.
func (p FilePart) Validate() error {
	var wrong fault.Fields
	checkUpload(&wrong, p.Upload)
	if p.First < 0 || p.First > federation.MaxFile/federation.FileChunk {
		wrong.Add("first", itoa(p.First), "a whole number from 0 to "+itoa(federation.MaxFile/federation.FileChunk))
	} else if len(p.Data) > MaxFilePart || p.First*federation.FileChunk+len(p.Data) > federation.MaxFile {
		wrong.Add("data", itoa(len(p.Data))+" bytes", "at most "+itoa(MaxFilePart)+" bytes, and "+itoa(federation.MaxFile)+
			" for the whole file")
	}
	return wrong.Err("the part of the file is not valid")
}

// FinishedUpload is an upload whose parts are all stored.
type FinishedUpload struct {
	Upload string `json:"upload"`
	File
}

// Validate returns an error for an invalid ID, SHA-256 or size.
func (u FinishedUpload) Validate() error {
	var wrong fault.Fields
	checkUpload(&wrong, u.Upload)
	checkSHA256(&wrong, u.SHA256)
	if u.Size < 0 || u.Size > federation.MaxFile {
		wrong.Add("size", strconv.FormatInt(u.Size, 10), "at most "+itoa(federation.MaxFile)+" bytes")
	}
	return wrong.Err("the upload is not valid")
}

// FileChunkQuery selects a chunk of a file.
type FileChunkQuery struct {
	SHA256 string `json:"sha256"`
	Number int    `json:"number"` // from 0
}

// Validate returns an error for an invalid SHA-256 and for a number that no chunk has.
func (q FileChunkQuery) Validate() error {
	var wrong fault.Fields
	checkSHA256(&wrong, q.SHA256)
	if q.Number < 0 || q.Number >= federation.MaxFile/federation.FileChunk {
		wrong.Add("number", itoa(q.Number), "a whole number from 0 to "+itoa(federation.MaxFile/federation.FileChunk-1))
	}
	return wrong.Err("the request is not valid")
}

// FileData is a part of a file. It is not verified: only the whole file has a SHA-256.
type FileData struct {
	Data []byte `json:"data"`
	Size int64  `json:"size"` // of the whole file
}

// PeerFileQuery selects a part of a chunk of a file.
type PeerFileQuery struct {
	FileChunkQuery
	Skip   int `json:"skip"`   // number of bytes of the chunk to skip
	Length int `json:"length"` // maximum number of bytes
	// OnlyStored is set if the asked site must not fetch a missing file from others, because it would ask in a circle.
	OnlyStored bool `json:"only_stored,omitempty"`
}

// Validate returns the errors of [FileChunkQuery], and an error for a part that is not within a chunk.
func (q PeerFileQuery) Validate() error {
	if err := q.FileChunkQuery.Validate(); err != nil {
		return err
	}
	var wrong fault.Fields
	if q.Skip < 0 || q.Length < 0 || q.Skip > federation.FileChunk || q.Length > federation.FileChunk {
		wrong.Add("skip, length", itoa(q.Skip)+", "+itoa(q.Length), "whole numbers from 0 to "+itoa(federation.FileChunk))
	}
	return wrong.Err("the request is not valid")
}

func checkUpload(wrong *fault.Fields, id string) {
	if !uuids.IsValid(id) || len(id) != 36 {
		wrong.Add("upload", id, "a UUID")
	}
}

func checkSHA256(wrong *fault.Fields, sum string) {
	if !federation.ValidSHA256(sum) {
		wrong.Add("sha256", sum, "64 lower-case hexadecimal digits")
	}
}
