package kvserver

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
)

// CodecRequest is the body of POST /fault/codec. It changes how a node encodes log entries, starting with the next
// entry. The zero value restores the configured encoding.
type CodecRequest struct {
	Codec      string `json:"codec,omitempty"`       // codec name; empty keeps the configured codec
	BloatBytes int    `json:"bloat_bytes,omitempty"` // extra padding per command
	Fields     int    `json:"fields,omitempty"`      // extra unused fields per command
}

// setFault makes r the active codec fault. If r is invalid, the previous fault stays active.
func (s *codecState) setFault(r CodecRequest) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.fault
	s.fault = r
	err := s.updateActive()
	if err != nil {
		s.fault = before
	}
	return err
}

// updateActive rebuilds the active encoder from the configured encoder and the fault. The caller holds mu.
func (s *codecState) updateActive() error {
	own := s.configured.Load()
	r := s.fault
	c, err := newEntryEncoder(cmp.Or(r.Codec, own.codec.name), own.paddingBytes+r.BloatBytes, own.numUnusedFields+r.Fields)
	if err != nil {
		return fmt.Errorf("%w: %v", errBadRequest, err)
	}
	s.active.Store(c)
	return nil
}

func (s *server) handleCodecFault(_ context.Context, in json.RawMessage) (any, error) {
	var r CodecRequest
	if err := json.Unmarshal(in, &r); err != nil {
		return nil, fmt.Errorf("%w: %v", errBadRequest, err)
	}
	if err := s.codec.setFault(r); err != nil {
		return nil, err
	}
	return okReply, nil
}
