package network

import (
	"cmp"
	"os"

	"brownout/internal/sys/link"
	"brownout/internal/sys/unsupported"
)

// The TCP congestion control algorithms for links whose configuration names none. The host's default is not used: it is
// often BBR, with which packet loss has little effect.
const (
	defaultCongestion  = "cubic"
	fallbackCongestion = "reno" // built into every kernel
)

// setCongestion sets a port's TCP congestion control and returns the active algorithm.
//
// A namespace's default must be listed in the host's net.ipv4.tcp_allowed_congestion_control, which may lack cubic. A
// route can use any algorithm that the kernel has, so the fallback sets the algorithm on the subnet's route.
func (s *Switch) setCongestion(p *port, portNS *os.File) (string, error) {
	want := cmp.Or(s.cfg.Congestion, defaultCongestion)
	if got, err := link.SetDefaultCongestionControl(portNS, want); err == nil {
		return got, nil
	}
	err := link.CheckCongestionControl(portNS, want)
	for _, prefix := range s.prefixes(p) {
		if err == nil {
			err = p.conn.SetRouteCongestionControl(p.eth0Index, prefix, want)
		}
		if err == nil { // also cover the namespace's connections to itself
			err = p.conn.SetLocalCongestionControl(p.eth0Index, prefix.Addr(), want)
		}
	}
	switch {
	case err == nil:
		return want, nil
	case s.cfg.Congestion != "":
		return "", &unsupported.Error{
			What: "congestion control " + want, Why: err.Error(),
			Cure: "modprobe tcp_" + want + ", or choose one from sysctl net.ipv4.tcp_available_congestion_control",
		}
	}
	return link.SetDefaultCongestionControl(portNS, fallbackCongestion)
}
