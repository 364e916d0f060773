package program

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	"brownout/cluster"
)

func TestConnectionErrorListsTheAddressesThatTheProgramListensOn(t *testing.T) {
	refused := errors.New("refused")
	for listens, want := range map[string]string{
		"": "refused",
		"[::]:6379 0.0.0.0:6379": "refused; the program listens on 0.0.0.0:6379, [::]:6379 (if it has finished " +
			"starting, set target.port, or ready.tcp if you use it, to its port)",
		"127.0.0.1:7000": "refused; the program listens on 127.0.0.1:7000 (make it listen on {ip} or 0.0.0.0)",
	} {
		var addrs []netip.AddrPort
		for a := range strings.FieldsSeq(listens) {
			addrs = append(addrs, netip.MustParseAddrPort(a))
		}
		if got := withListenHint(refused, addrs, 7000); got.Error() != want || !errors.Is(got, refused) {
			t.Errorf("%s: %q, want %q", listens, got, want)
		}
	}
}

// A port that has accepted a connection before is configured correctly, so a later error needs no hint.
func TestConnectionErrorOmitsHintForWorkingPort(t *testing.T) {
	var p portDiagnoser
	n := new(cluster.Node)
	p.recordAccepted(n.Name(), 7000)
	refused := errors.New("refused")
	if got := p.explainConnectError(refused, n, 7000); got != refused {
		t.Errorf("after a restart: %v", got)
	}
}
