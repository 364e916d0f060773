package plan

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// MaxPorts is the maximum number of ports that one fault can select.
const MaxPorts = 16

// ParsePorts parses ports and ranges, such as "2380,7000-7005". The result is sorted and has no duplicates.
func ParsePorts(list string) (ports []uint16, err error) {
	for word := range strings.SplitSeq(list, ",") {
		from, to, isRange := strings.Cut(word, "-")
		if !isRange {
			to = from
		}
		low, errLow := strconv.ParseUint(strings.TrimSpace(from), 10, 16)
		high, errHigh := strconv.ParseUint(strings.TrimSpace(to), 10, 16)
		if errLow != nil || errHigh != nil || low == 0 || high < low {
			return nil, fmt.Errorf("%.40q is not a port; write numbers from 1 to 65535, as in 2380 or [2888, 3888]",
				strings.TrimSpace(word))
		}
		for port := low; port <= high; port++ {
			if !slices.Contains(ports, uint16(port)) {
				ports = append(ports, uint16(port))
			}
			if len(ports) > MaxPorts {
				return nil, fmt.Errorf("more than %d ports; divide them among several faults", MaxPorts)
			}
		}
	}
	slices.Sort(ports)
	return ports, nil
}

// withPacketFilterParams adds the `port` and `protocol` parameters to the fault kinds that act on a link's traffic. It
// skips net.flood, which only adds traffic of its own.
func withPacketFilterParams(kinds []Kind, protocols ...string) []Kind {
	kinds = slices.Clone(kinds)
	for i, k := range kinds {
		if k.Name != "net.flood" {
			kinds[i].Params = append(slices.Clip(k.Params),
				Param{
					Name: "port", Type: Ports,
					Doc: "limits the fault to packets whose source or destination is one of these ports. Write " +
						"at most 16 ports, as in `2380` or `7000-7005`",
				},
				Param{
					Name: "protocol", Type: Word, Words: protocols,
					Doc: "limits the fault to packets of this protocol",
				})
		}
	}
	return kinds
}

// IsInstantWith reports whether a fault of this kind is instantaneous when it has the parameters p. A fault that waits
// for connections to become idle is not instantaneous.
func (k Kind) IsInstantWith(p Params) bool { return k.Instant && !p.Has("idle_ns") }
