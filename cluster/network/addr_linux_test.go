package network

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	"brownout/internal/plan"
	"brownout/internal/sys/netns"
	"brownout/internal/wire"
)

func TestStaticIPAddressesAreReachableAndCanBePartitioned(t *testing.T) {
	t.Parallel()
	r := newTestSwitch(t, 1)
	ns, err := netns.New()
	must(t, err)
	r.ns = append(r.ns, ns)
	static := []netip.Prefix{netip.MustParsePrefix("172.28.0.10/24"), netip.MustParsePrefix("172.29.0.10/16")}
	if HasIP6() {
		static = append(static, netip.MustParsePrefix("fd00:1::10/64"))
	}
	_, err = r.PlugStatic(t.Context(), 1, "db", ns, plan.Instance{Addresses: static})
	must(t, errors.Join(err, r.Intact(t.Context(), 0, 1)))
	r.startEcho(t, 0)
	for _, from := range static {
		c := r.listenUDP(t, 1, from.Addr(), 0)
		to := IP4(0)
		if from.Addr().Is6() {
			to = IP6(0)
		}
		if len(roundTripTimes(t, c, to, 1, time.Minute)) != 1 {
			t.Errorf("%s gets no reply", from)
		}
		r.impair(t, 1, 0, wire.Impairment{Partition: true})
		if len(roundTripTimes(t, c, to, 1, 20*time.Millisecond)) != 0 {
			t.Errorf("%s gets a reply through a partition", from)
		}
		r.impair(t, 1, 0, wire.Impairment{})
	}
}
