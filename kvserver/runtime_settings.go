package kvserver

import (
	"context"
	"encoding/json"
	"fmt"
	"runtime/debug"
	"runtime/metrics"
)

// This file handles the settings that an operator can change on a running node. Changes last until the process exits.

// handleSettings handles GET /settings: it returns the configuration with the current codec.
func (s *server) handleSettings(context.Context, json.RawMessage) (any, error) {
	c := s.cfg
	own := s.codec.configured.Load()
	c.Codec = own.codec.name
	c.CodecBloat = own.paddingBytes
	c.CodecFields = own.numUnusedFields
	return c, nil
}

// handleSetCodec handles POST /codec: the node uses the given codec from the next entry on. An active codec fault still
// takes precedence.
func (s *server) handleSetCodec(_ context.Context, in json.RawMessage) (any, error) {
	var r struct {
		Codec string `json:"codec"`
	}
	if err := json.Unmarshal(in, &r); err != nil {
		return nil, fmt.Errorf("%w: %v", errBadRequest, err)
	}
	if r.Codec == "" {
		return nil, fmt.Errorf("%w: codec is missing", errBadRequest)
	}
	if err := s.codec.setConfigured(r.Codec); err != nil {
		return nil, err
	}
	return okReply, nil
}

// setConfigured replaces the node's configured codec.
func (s *codecState) setConfigured(codec string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := s.configured.Load()
	c, err := newEntryEncoder(codec, own.paddingBytes, own.numUnusedFields)
	if err != nil {
		return fmt.Errorf("%w: %v", errBadRequest, err)
	}
	s.configured.Store(c)
	return s.updateActive()
}

// A Collector holds the garbage collector's settings, for GET and POST /collector. In a request, 0 leaves a setting
// unchanged.
type Collector struct {
	GOGC        int64 `json:"gogc"`         // GOGC; -1 disables the GC
	MemoryBytes int64 `json:"memory_bytes"` // GOMEMLIMIT
}

// handleGetGCSettings handles GET /collector: it returns the GC settings as the runtime reports them.
func handleGetGCSettings(context.Context, json.RawMessage) (any, error) {
	all := []metrics.Sample{{Name: "/gc/gogc:percent"}, {Name: "/gc/gomemlimit:bytes"}}
	metrics.Read(all)
	return Collector{int64(all[0].Value.Uint64()), int64(all[1].Value.Uint64())}, nil
}

func (s *server) handleSetGCSettings(_ context.Context, in json.RawMessage) (any, error) {
	var r Collector
	if err := json.Unmarshal(in, &r); err != nil {
		return nil, fmt.Errorf("%w: %v", errBadRequest, err)
	}
	if r.GOGC < 0 || r.GOGC > 10_000 || r.MemoryBytes < 0 || (r.GOGC == 0 && r.MemoryBytes == 0) {
		return nil, fmt.Errorf("%w: gogc must be in 1..10000, or memory_bytes more than 0", errBadRequest)
	}
	s.gcStorm.setGCSettings(r)
	return okReply, nil
}

// setGCSettings applies the GC settings c, and saves them as the settings to restore when the gcstorm fault ends.
func (g *gcStorm) setGCSettings(c Collector) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if c.GOGC > 0 {
		debug.SetGCPercent(int(c.GOGC))
		g.savedGOGC = int(c.GOGC)
	}
	if c.MemoryBytes > 0 {
		debug.SetMemoryLimit(c.MemoryBytes)
		g.savedMemoryLimit = c.MemoryBytes
	}
}
