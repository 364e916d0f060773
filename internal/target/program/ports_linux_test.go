package program

import (
	"net/netip"
	"strings"
	"testing"
)

func TestWhereItListensInstead(t *testing.T) {
	for listens, want := range map[string]string{
		"": "",
		"[::]:6379 0.0.0.0:6379": " (the program listens on 0.0.0.0:6379, [::]:6379: set target.port, or ready.tcp if you use it, to " +
			"its port)",
		"127.0.0.1:7000": " (the program listens on 127.0.0.1:7000: make it listen on {ip} or 0.0.0.0)",
	} {
		var addrs []netip.AddrPort
		for a := range strings.FieldsSeq(listens) {
			addrs = append(addrs, netip.MustParseAddrPort(a))
		}
		if got := elsewhere(addrs, 7000); got != want {
			t.Errorf("%s: %q, want %q", listens, got, want)
		}
	}
}
