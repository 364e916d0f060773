package network

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/vishvananda/netlink"
	vnetns "github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"brownout/internal/wire"
)

// newNetlinkHandle returns a netlink handle for a namespace, with which a test can bypass the code under test.
func newNetlinkHandle(t *testing.T, ns *os.File) *netlink.Handle {
	t.Helper()
	h, err := netlink.NewHandleAt(vnetns.NsHandle(ns.Fd()), unix.NETLINK_ROUTE)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(h.Close)
	return h
}

// loadPassAllProgram loads an eBPF program that accepts every frame, and returns its file descriptor.
func loadPassAllProgram(t *testing.T) int {
	t.Helper()
	p, err := ebpf.NewProgram(&ebpf.ProgramSpec{
		Type: ebpf.SchedCLS, License: "GPL", Instructions: asm.Instructions{asm.Mov.Imm(asm.R0, 0), asm.Return()},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	return p.FD()
}

// The test checks that Switch.Intact describes each change that lets frames bypass the switch or its programs, and that
// it accepts the switch's own changes.
func TestSwitchDetectsExternalChangesToLinksRoutesAndBPFPrograms(t *testing.T) {
	port := func(i int) netlink.Link {
		return &netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: firstPortIndex + i}}
	}
	clsact := func(index int) netlink.Qdisc {
		return &netlink.Clsact{QdiscAttrs: netlink.QdiscAttrs{
			LinkIndex: index, Handle: netlink.MakeHandle(0xffff, 0), Parent: netlink.HANDLE_CLSACT,
		}}
	}
	for _, tt := range []struct {
		name string
		imp  wire.Impairment
		do   func(r *testSwitch, inside, node *netlink.Handle) error
		want string // part of the error message; "" if no error is expected
	}{
		{"nothing", wire.Impairment{Delay: time.Millisecond}, nil, ""},
		{"the switch's own partition", wire.Impairment{Partition: true}, nil, ""},
		{"the switch's own dropped flow", wire.Impairment{Delay: time.Millisecond}, func(r *testSwitch, _, _ *netlink.Handle) error {
			return r.CutFlow(t.Context(), 0, Flow{})
		}, ""},
		{
			"the eBPF programs of a port are removed",
			wire.Impairment{Partition: true},
			func(_ *testSwitch, inside, _ *netlink.Handle) error {
				return inside.QdiscDel(clsact(firstPortIndex))
			}, "none, not bo_pair",
		},
		{
			"another eBPF program is attached first",
			wire.Impairment{Partition: true},
			func(_ *testSwitch, inside, _ *netlink.Handle) error {
				return inside.FilterAdd(&netlink.BpfFilter{
					Name: "other", Fd: loadPassAllProgram(t), DirectAction: true,
					FilterAttrs: netlink.FilterAttrs{
						LinkIndex: firstPortIndex, Parent: netlink.HANDLE_MIN_INGRESS, Protocol: unix.ETH_P_ALL,
						Priority: 1,
					},
				})
			}, "other, bo_pair",
		},
		{
			"the eBPF program of the link emulator is removed",
			wire.Impairment{Delay: time.Millisecond},
			func(r *testSwitch, inside, _ *netlink.Handle) error {
				return inside.QdiscDel(clsact(r.tapIndex))
			}, "on the wire are none",
		},
		{
			"a link is set down",
			wire.Impairment{Delay: time.Millisecond},
			func(_ *testSwitch, inside, _ *netlink.Handle) error {
				return inside.LinkSetDown(port(1))
			}, "the link of n2 is down",
		},
		{"a route bypasses the switch", wire.Impairment{Delay: time.Millisecond}, func(_ *testSwitch, _, node *netlink.Handle) error {
			return node.RouteAdd(&netlink.Route{Dst: netlink.NewIPNet(IP4(1).AsSlice()), Gw: IP4(2).AsSlice()})
		}, "from n1 to n2 bypasses"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newTestSwitch(t, 3)
			r.impair(t, 0, 1, tt.imp)
			if err := r.Intact(t.Context(), 0, 1); err != nil {
				t.Fatalf("before anything was changed: %v", err)
			}
			if tt.do != nil {
				if err := tt.do(r, newNetlinkHandle(t, r.NetNS()), newNetlinkHandle(t, r.ns[0])); err != nil {
					t.Fatal(err)
				}
			}
			begun := time.Now()
			err := r.Intact(t.Context(), 0, 1)
			t.Logf("%v, in %v", err, time.Since(begun))
			if got := Tampered(err); (tt.want == "" && err != nil) || !strings.Contains(got, tt.want) ||
				(tt.want != "" && got == "") {
				t.Errorf("Intact = %v, want %q", err, tt.want)
			}
		})
	}
}
