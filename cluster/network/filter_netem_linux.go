package network

import (
	"fmt"
	"math/bits"

	"brownout/internal/seed"
	"brownout/internal/sys/bpf"
	"brownout/internal/sys/unsupported"
	"brownout/internal/wire"
)

// firstFilterNetemIndex is the base of the interface indexes of the netem devices for filtered packets. It lies above
// the indexes of the devices that impair all traffic between two ports.
const firstFilterNetemIndex = 20_000

// impairmentsByClass returns the combined impairment for each class of packets. A class is a set of netem filters that
// one packet can match together, written as a bit mask of slot indexes. A packet passes through only one netem device,
// so each class also includes pairImp, the impairment of all packets between the two ports.
func impairmentsByClass(slots filterSlots, pairImp wire.Impairment) (map[uint8]wire.Impairment, error) {
	classes := map[uint8]wire.Impairment{}
	all := slots.maskOf(bpf.Device)
sets:
	for set := all; set != 0; set = (set - 1) & all {
		imps := []wire.Impairment{pairImp}
		for i, slot := range slots {
			if set>>i&1 == 0 {
				continue
			}
			for j := range i {
				if set>>j&1 != 0 && !slot.filter.Overlaps(slots[j].filter) {
					continue sets
				}
			}
			imps = append(imps, slot.imp)
		}
		imp := wire.Compose(imps...)
		if pairImp.RateBitsPerSec > 0 || (imp.RateBitsPerSec > 0 && bits.OnesCount8(set) > 1) {
			return nil, &unsupported.Error{
				What: "netem", Why: "packets with different faults cannot share one rate limit", Cure: "provider: wire",
			}
		}
		if err := Emulable(imp); err != nil {
			return nil, err
		}
		classes[set] = imp
	}
	return classes, nil
}

// configureFilterNetems configures a netem device for each combination of filters that a packet between a pair of ports
// can match. It returns the device's interface index for each bit mask of slots.
func (s *Switch) configureFilterNetems(pair [2]int, slots filterSlots) (map[uint8]int, error) {
	var pairImp wire.Impairment
	if e := s.netem.pairs[pair]; e != nil {
		pairImp = e.imp
	}
	classes, err := impairmentsByClass(slots, pairImp)
	p := s.filters.pairs[pair]
	if err != nil || len(classes)+len(p.netemDevices) == 0 {
		return nil, err
	}
	for set := range classes {
		if p.netemDevices[set] == nil {
			s.filters.deviceCount++
			e, err := s.createNetemDevice(fmt.Sprint("f", s.filters.deviceCount), firstFilterNetemIndex+s.filters.deviceCount)
			if err != nil {
				return nil, err
			}
			p.netemDevices[set] = e
		}
	}
	for set, e := range p.netemDevices {
		if imp, used := classes[set]; used && imp != e.imp {
			n := netemParams(imp, s.cfg.MTU)
			n.Seed = seed.Stream(s.cfg.Seed, fmt.Sprintf("netem/%d>%d/%d", pair[0], pair[1], set)).Uint64()
			if err := e.set(s.netem.conn, n); err != nil {
				return nil, err
			}
		}
		e.imp = classes[set]
	}
	devices := map[uint8]int{}
	all := slots.maskOf(bpf.Device)
	for set := all; set != 0; set = (set - 1) & all {
		class := set
		// This combination of filters has no device of its own, because the filters do not overlap. A packet can still
		// match them all, if its source port matches one filter and its destination port another. Apply only the first
		// filter to that packet.
		if _, ok := classes[set]; !ok {
			class = set & -set
		}
		devices[set] = p.netemDevices[class].index
	}
	return devices, s.updateGSO(pair[0])
}

// activeNetems returns the netem devices that currently impair the traffic from one port to another.
func (s *Switch) activeNetems(pair [2]int) (all []*netemDevice) {
	if s.netem.isActive(pair) {
		all = append(all, s.netem.pairs[pair])
	}
	if p := s.filters.pairs[pair]; p != nil {
		for _, e := range p.netemDevices {
			if e.imp != (wire.Impairment{}) {
				all = append(all, e)
			}
		}
	}
	return all
}
