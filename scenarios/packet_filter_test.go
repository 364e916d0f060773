package scenarios

import (
	"fmt"
	"strings"
	"testing"
)

// TestInvalidPortsMTUsAndIdleTimesOfNetworkFaultsAreRejected covers port filters, MTU sizes, idle times and bandwidth
// traces.
func TestInvalidPortsMTUsAndIdleTimesOfNetworkFaultsAreRejected(t *testing.T) {
	for _, tt := range []struct{ fault, want string }{
		{"for: 3s, net.partition: {from: n1, port: 2380}", "port:2380"},
		{"for: 3s, net.delay: {from: n1, add: 1ms, port: [1, 7-9], protocol: UDP}", "port:1,7-9 protocol:udp"},
		{"for: 3s, net.partition: {from: n1, port: 65536}", "is not a port"},
		{"for: 3s, net.partition: {from: n1, port: 1-100}", "more than 16 ports"},
		{"for: 3s, net.mtu: {from: n1, size: 1499B}", "size_bytes:1499"},
		{"for: 3s, net.mtu: {from: n1, size: 1500B}", "no packet is above 1500B"},
		{"for: 3s, net.halfopen: {from: n1, idle: 3s}", "ends too soon"},
		{"for: 3s, net.halfopen: {from: n1, idle: 1s, new: drop}", "mutually exclusive"},
		{"for: 3s, net.reset: {from: n1, idle: 1s, every: 1s}", "mutually exclusive"},
		{"net.reset: {from: n1, idle: 1s}", "for is missing"},
		{"for: 3s, net.rate: {from: n1, trace: '0 10, 1 0', unit: Mbit/s}", "trace:0s 10Mbit/s, 1s 0bit/s"},
		{"for: 3s, net.rate: {from: n1, trace: 0s 0bit/s}", "the highest rate"},
		{"for: 3s, net.rate: {from: n1, trace: 0s 1Mbit/s, provider: netem}", "already queued"},
		{"for: 3s, profile: {ramp: 1s}, net.rate: {from: n1, trace: 0s 1Mbit/s}", "already sets the rate"},
	} {
		const head = "version: 1\nname: a\ntarget: {kind: kvserver}\nworkload: {keepalive: never, load: {rate: 9/s}}\n"
		s, err := Parse([]byte(head+"timeline: {faults: [{at: 0s, "+tt.fault+"}]}"), "a.yaml")
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(s.Timeline.Faults[0].Params)
		}
		if !strings.Contains(got, tt.want) {
			t.Errorf("%s: got %s, want %q", tt.fault, got, tt.want)
		}
	}
}
