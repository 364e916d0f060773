package scenarios

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/quantity"
)

// keepaliveSpec returns the spec that decodes workload.keepalive into interval. It stores -1 for "never" and "off".
func keepaliveSpec(interval *time.Duration) *spec {
	const doc = "how often brownout's own clients send a TCP keepalive, or `never` (default 15s)"
	return parsedSpec(doc, "15s", durationPattern+"|^(never|off)$", interval, func(t string) (time.Duration, error) {
		if slices.Contains([]string{"never", "off"}, strings.ToLower(t)) {
			return -1, nil
		}
		v, err := quantity.ParseDuration(t)
		if err == nil && (v < time.Second || v > 9*time.Hour || v%time.Second != 0) {
			err = fmt.Errorf("keepalives cannot be sent every %s; write whole seconds from 1s to 9h, or never", t)
		}
		return v, err
	})
}
