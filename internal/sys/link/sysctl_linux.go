package link

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"brownout/internal/sys/netns"
)

// A SysctlSetting is a sysctl of a network namespace: a path below /proc/sys/net and its value.
type SysctlSetting struct{ Path, Value string }

// SetSysctls applies settings in ns, in order, and stops at the first error. ns must be a namespace that brownout
// created.
func SetSysctls(ns *os.File, settings ...SysctlSetting) error {
	return netns.Do(ns, func() error {
		for _, s := range settings {
			if err := os.WriteFile("/proc/sys/net/"+s.Path, []byte(s.Value), 0); err != nil {
				return fmt.Errorf("set sysctl: %w", err)
			}
		}
		return nil
	})
}

// SetDefaultCongestionControl sets the default congestion control of ns to the first of names that ns may use, and
// returns that name. A namespace may only choose from the host's net.ipv4.tcp_allowed_congestion_control, which can
// lack cubic.
func SetDefaultCongestionControl(ns *os.File, names ...string) (chosen string, err error) {
	const path = "/proc/sys/net/ipv4/tcp_congestion_control"
	err = netns.Do(ns, func() error {
		for _, name := range names {
			if err = os.WriteFile(path, []byte(name), 0); err == nil {
				chosen = name
				return nil
			}
		}
		return fmt.Errorf("set congestion control to one of %v: %w", names, err)
	})
	return chosen, err
}

// CheckCongestionControl returns an error unless the kernel has loaded the named TCP congestion control algorithm. The
// check is needed because a route accepts any name, and connections then silently use the default.
func CheckCongestionControl(ns *os.File, name string) error {
	return netns.Do(ns, func() error {
		b, err := os.ReadFile("/proc/sys/net/ipv4/tcp_available_congestion_control")
		if err != nil {
			return err
		}
		if known := strings.Fields(string(b)); !slices.Contains(known, name) {
			return fmt.Errorf("the kernel has %s only", strings.Join(known, ", "))
		}
		return nil
	})
}
