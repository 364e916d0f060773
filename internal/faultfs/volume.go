package faultfs

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// A Volume is the baseline speed of a disk without faults. [Rules] add to it. A zero field means no limit.
type Volume struct {
	Latency   time.Duration `json:"latency_ns,omitempty"` // added to each fsync and each read
	IOPS      int64         `json:"iops,omitempty"`
	Bandwidth int64         `json:"bytes_per_s,omitempty"`
}

// Parts is a bit set that selects some of the speed limits of a [Volume]: latency, IOPS and bandwidth.
type Parts uint8

// Each of these bits stands for the field of [Volume] with the same name.
const (
	Latency Parts = 1 << iota
	IOPS
	Bandwidth
	AllVolumeParts = Latency | IOPS | Bandwidth
)

// Suffix returns a suffix for the name of a probe's file. Only the [Volume] limits in p apply to a file with that
// suffix. To a probe's file without any suffix, only the latency applies. A probe that is exempt from the volume's IOPS
// or bandwidth is also exempt from a fault's limit of that kind.
func (p Parts) Suffix() string { return "+" + string(rune('0'+p)) }

// isNodeFile reports whether a path below the root belongs to the store under test, not to one of brownout's probes.
func isNodeFile(path string) bool { return !strings.HasPrefix(path, ProbeFilePrefix) }

// exemptVolumeParts returns the speed limits of the [Volume] that do not apply to a path below the root.
func exemptVolumeParts(path string) Parts {
	if isNodeFile(path) {
		return 0
	}
	if _, suffix, _ := strings.Cut(path, "+"); suffix != "" {
		return AllVolumeParts &^ Parts(suffix[0]-'0')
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
