package program

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/target/jsonfield"
)

// minEntriesForNewHash is how far a position may advance under one hash. Some entries change no state.
const minEntriesForNewHash = 50

var errConstantHash = errors.New("position.hash has not changed with the position, so equal hashes prove nothing")

// extractDigest returns the position and the hash in a node's response to its position probe.
func extractDigest(response []byte, p plan.Position) (cluster.Digest, error) {
	position, err := extractPosition(response, p)
	if err != nil {
		return cluster.Digest{}, err
	}
	document, err := jsonfield.Parse(response)
	if err != nil {
		return cluster.Digest{}, fmt.Errorf("%s is not JSON", quoteResponse(string(response)))
	}

	hash, exists := document.Text(p.Hash)
	if !exists {
		return cluster.Digest{}, fmt.Errorf("%s has no field %s", quoteResponse(string(response)), p.Hash)
	}
	// The field may hold any text, such as the state itself.
	return cluster.Digest{Applied: position, SHA256: fmt.Sprintf("%x", sha256.Sum256([]byte(hash)))}, nil
}

// A hashHistory detects a hash that does not depend on the state. The zero value is ready for concurrent use.
type hashHistory struct {
	mu         sync.Mutex
	first      cluster.Digest
	hasChanged bool
}

// check returns errConstantHash if the position has advanced, and every digest so far has had the same hash.
func (h *hashHistory) check(d cluster.Digest) error {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.first.SHA256 == "" {
		h.first = d
	}
	h.hasChanged = h.hasChanged || d.SHA256 != h.first.SHA256
	if !h.hasChanged && d.Applied >= h.first.Applied+minEntriesForNewHash {
		return errConstantHash
	}
	return nil
}

// readStableDigest reads a digest until two in a row are equal. A program that reads its position and its hash one
// after the other would otherwise pair them across a write.
func readStableDigest(read func() (cluster.Digest, error)) (cluster.Digest, error) {
	const maxReads = 8

	var previous cluster.Digest
	for range maxReads {
		digest, err := read()
		if err != nil || digest == previous {
			return digest, err
		}
		previous = digest
	}
	return cluster.Digest{}, fmt.Errorf("its position or its hash changed in each of %d reads", maxReads)
}
