package identity

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"math/bits"
	"slices"
	"strconv"
)

// MaxTogether is the highest number of statements that share a signature. With more, the Merkle paths cost more than
// the saved signatures.
const MaxTogether = 64

// maxPath is the maximum length of an accepted Merkle path. It is enough for a tree with 65,536 leaves.
const maxPath = 16

// hash is the hash of a leaf or node.
type hash [sha256.Size]byte

// Leaves and nodes are hashed with different prefixes, so that one cannot be presented as the other (RFC 9162).
const (
	leafPrefix = 0
	nodePrefix = 1
)

// leafOf returns the leaf hash of a statement in its signed format.
func leafOf(s Statement) (leaf hash) {
	h := sha256.New()                                   // written in two parts to avoid a copy of the body
	_, _ = h.Write(s.appendHead([]byte{leafPrefix}, 0)) // never fails
	_, _ = h.Write(s.Body)
	h.Sum(leaf[:0])
	return leaf
}

func nodeOf(left, right hash) hash {
	var b [1 + 2*sha256.Size]byte
	b[0] = nodePrefix
	copy(b[1:], left[:])
	copy(b[1+sha256.Size:], right[:])
	return sha256.Sum256(b[:])
}

// InclusionProof proves that a statement belongs to a group with a shared signature. The statements are the leaves of a
// Merkle tree (RFC 9162), and the site signs its root. Path contains the hashes needed to compute the root from the
// leaf.
type InclusionProof struct {
	Index, Size uint32
	Path        []hash
}

// proofHeader is the length of index and size in the encoded proof, in bytes.
const proofHeader = 8

// String encodes index, size and path in base64, as a message header contains them.
func (p *InclusionProof) String() string {
	b := make([]byte, 0, proofHeader+sha256.Size*len(p.Path))
	b = binary.BigEndian.AppendUint32(b, p.Index)
	b = binary.BigEndian.AppendUint32(b, p.Size)
	for _, h := range p.Path {
		b = append(b, h[:]...)
	}
	return base64.RawStdEncoding.EncodeToString(b)
}

// errInclusionProof is returned for text that is not an encoded proof.
var errInclusionProof = errors.New("invalid Merkle inclusion proof")

// ParseInclusionProof decodes the text that [InclusionProof.String] returns and rejects any other encoding.
func ParseInclusionProof(text string) (*InclusionProof, error) {
	if len(text) > base64.RawStdEncoding.EncodedLen(proofHeader+maxPath*sha256.Size) {
		return nil, errInclusionProof
	}
	b, err := base64.RawStdEncoding.Strict().DecodeString(text)
	// The decoder ignores line endings, so the length is checked too.
	if err != nil || len(b) < proofHeader || base64.RawStdEncoding.EncodedLen(len(b)) != len(text) ||
		(len(b)-proofHeader)%sha256.Size != 0 {
		return nil, errInclusionProof
	}
	p := &InclusionProof{Index: binary.BigEndian.Uint32(b), Size: binary.BigEndian.Uint32(b[4:])}
	p.Path = make([]hash, 0, len(b)/sha256.Size)
	for rest := b[proofHeader:]; len(rest) > 0; rest = rest[sha256.Size:] {
		p.Path = append(p.Path, hash(rest))
	}
	if p.Index >= p.Size || len(p.Path) != pathLength(p.Index, p.Size) {
		return nil, errInclusionProof
	}
	return p, nil
}

// pathLength returns the length of the path from a leaf to the root.
func pathLength(index, size uint32) (n int) {
	for last := size - 1; last > 0; index, last = index/2, last/2 {
		if index < last || index%2 == 1 { // otherwise it is the last node of its level and has no sibling
			n++
		}
	}
	return n
}

// root computes the root from a leaf and the path.
func (p *InclusionProof) root(leaf hash) (root hash, ok bool) {
	if p.Index >= p.Size || len(p.Path) != pathLength(p.Index, p.Size) {
		return hash{}, false
	}
	at, rest := leaf, p.Path
	for index, last := p.Index, p.Size-1; last > 0; index, last = index/2, last/2 {
		switch {
		case index%2 == 1:
			at, rest = nodeOf(rest[0], at), rest[1:]
		case index < last:
			at, rest = nodeOf(at, rest[0]), rest[1:]
		}
	}
	return at, true
}

// inclusionProofs returns the proof of each leaf, and the root.
func inclusionProofs(leaves []hash) (proofs []*InclusionProof, root hash) {
	size := uint32(len(leaves))
	proofs = make([]*InclusionProof, len(leaves))
	for i := range proofs {
		proofs[i] = &InclusionProof{Index: uint32(i), Size: size, Path: make([]hash, 0, bits.Len32(size))}
	}
	for level, height := leaves, 0; ; height++ {
		for i, p := range proofs {
			if sibling := (i >> height) ^ 1; sibling < len(level) {
				p.Path = append(p.Path, level[sibling])
			}
		}
		if len(level) == 1 {
			return proofs, level[0]
		}
		above := make([]hash, 0, (len(level)+1)/2)
		for i := 0; i < len(level); i += 2 {
			if i+1 == len(level) { // the last node has no sibling
				above = append(above, level[i])
				continue
			}
			above = append(above, nodeOf(level[i], level[i+1]))
		}
		level = above
	}
}

// rootStatement returns the text that a site signs for a tree. It starts differently from a single statement.
func rootStatement(site string, size uint32, root hash) []byte {
	b := make([]byte, 0, 128)
	for _, part := range []string{"auroramesh statement 2", site, strconv.FormatUint(uint64(size), 10)} {
		b = append(append(b, part...), '\n')
	}
	return append(b, root[:]...)
}

// Proof proves that a site sent a statement.
type Proof struct {
	// Signature signs the statement or, if Inclusion is set, the root of its tree.
	Signature []byte
	Inclusion *InclusionProof
}

// SignTogether returns the proof of each statement of this site. Up to [MaxTogether] statements share a signature. Each
// proof is valid without the others.
func (i *Identity) SignTogether(statements []Statement) []Proof {
	proofs := make([]Proof, 0, len(statements))
	for some := range slices.Chunk(statements, MaxTogether) {
		if len(some) == 1 {
			proofs = append(proofs, Proof{Signature: i.Sign(some[0])})
			continue
		}
		leaves := make([]hash, len(some))
		for n, s := range some {
			leaves[n] = leafOf(s)
		}
		inclusions, root := inclusionProofs(leaves)
		signature := ed25519.Sign(i.private, rootStatement(some[0].Site, inclusions[0].Size, root))
		for _, p := range inclusions {
			proofs = append(proofs, Proof{signature, p})
		}
	}
	return proofs
}
