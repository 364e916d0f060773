package faultfs

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// A Volume is the speed of a disk without faults. [Rules] add to it. A zero field is no limit.
type Volume struct {
	Latency   time.Duration `json:"latency_ns,omitempty"` // added to each fsync and each read
	IOPS      int64         `json:"iops,omitempty"`
	Bandwidth int64         `json:"bytes_per_s,omitempty"`
}

// Parts is a set of the fields of a [Volume].
type Parts uint8

// The parts of a volume.
const (
	Latency Parts = 1 << iota
	IOPS
	Bandwidth
	AllParts = Latency | IOPS | Bandwidth
)

// Suffix returns the name suffix for a probe file whose operations are subject only to the parts in p. A probe file
// without a suffix is subject to the latency, and uses none of the node's IOPS and bandwidth.
func (p Parts) Suffix() string { return "+" + string(rune('0'+p)) }

// isNodeFile reports whether a path below the root belongs to the node's programs, not to a probe.
func isNodeFile(path string) bool { return !strings.HasPrefix(path, Probing) }

// exemptVolumeParts returns the parts of the volume that do not apply to a path below the root.
func exemptVolumeParts(path string) Parts {
	if isNodeFile(path) {
		return 0
	}
	if _, suffix, _ := strings.Cut(path, "+"); suffix != "" {
		return AllParts &^ Parts(suffix[0]-'0')
	}
	return IOPS | Bandwidth
}

// addTo returns r with the volume's delays and limits added.
func (v Volume) addTo(r Rules) Rules {
	if r.NoVolume {
		return r
	}
	if v.Latency > 0 {
		delays := map[Op][]Delay{}
		maps.Copy(delays, r.Delay)
		for _, op := range []Op{Fsync, Read} {
			ds, named := r.Delay[op]
			if !named {
				ds = r.Delay[All]
			}
			delays[op] = append(slices.Clip(ds), Delay{Add: v.Latency, Part: Latency})
		}
		r.Delay = delays
	}
	if v.IOPS > 0 {
		r.Limit = append(slices.Clip(r.Limit), Limit{ID: -1, Op: All, Ops: float64(v.IOPS), Part: IOPS})
	}
	if v.Bandwidth > 0 {
		r.Limit = append(slices.Clip(r.Limit), Limit{ID: -2, Op: All, Bytes: float64(v.Bandwidth), Part: Bandwidth})
	}
	return r
}
