package bpf

import (
	"slices"
	"testing"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
	"brownout/internal/sys/netns"
)

func TestSwitchCountsOnlyTheTargetsDataAndConnections(t *testing.T) {
	needs.Host(t, needs.Root)
	s, err := Load()
	needs.Supported(t, err)
	defer s.Close()

	// A packet begins with its EtherType, which takes two bytes.
	const tos, fragment, ttl = 2 + 1, 2 + 7, 2 + 8
	ipv4 := func(protocol byte, body []byte) []byte {
		return append([]byte{0x08, 0x00, 0x45, ttl: 64, protocol, 21: 0}, body...)
	}
	ipv6 := func(protocol byte, body []byte) []byte {
		return append([]byte{0x86, 0xdd, 0x60, 8: protocol, 41: 0}, body...)
	}
	segment := func(flags byte, payload string) []byte { // has 12 bytes of options
		return append([]byte{12: 8 << 4, flags, 31: 0}, payload...)
	}
	with := func(packet []byte, offset int, value byte) []byte {
		packet[offset] = value
		return packet
	}
	const tcp, udp = unix.IPPROTO_TCP, unix.IPPROTO_UDP
	const syn, rst, ack = 0x02, 0x04, 0x10
	datagram := make([]byte, 9)

	for port, tt := range []struct {
		name           string
		packet         []byte
		data, connects uint64
	}{
		{"one byte over TCP", ipv4(tcp, segment(ack, "x")), 1, 0},
		{"acknowledgement", ipv4(tcp, segment(ack, "")), 0, 0},
		{"attempt to connect", ipv4(tcp, segment(syn, "")), 0, 1},
		{"accepted connection", ipv4(tcp, segment(syn|ack, "")), 0, 0},
		{"refused connection", ipv4(tcp, segment(rst|ack, "")), 0, 0},
		{"UDP", ipv4(udp, datagram), 1, 0},
		{"one byte over TCP and IPv6", ipv6(tcp, segment(ack, "x")), 1, 0},
		{"acknowledgement over IPv6", ipv6(tcp, segment(ack, "")), 0, 0},
		{"UDP over IPv6", ipv6(udp, datagram), 1, 0},
		{"ICMP", ipv4(unix.IPPROTO_ICMP, datagram), 0, 0},
		{"ICMPv6", ipv6(unix.IPPROTO_ICMPV6, datagram), 0, 0},
		{"ARP", []byte{0x08, 0x06, 29: 0}, 0, 0},
		{"short last fragment", with(ipv4(tcp, []byte("x")), fragment, 100), 0, 0},
		{"sent by brownout", with(ipv4(udp, datagram), ttl, netns.DialTTL), 1, 0},
		{"link probe", with(ipv4(udp, datagram), ttl, netns.ProbeTTL), 0, 0},
		{"crafted probe", with(ipv4(udp, datagram), ttl, netns.CraftedProbeTTL), 0, 0},
		{"test request with ECN", with(ipv4(tcp, segment(ack, "x")), tos, byte(netns.ProbeTOS)|2), 0, 0},
	} {
		frame := slices.Concat([]byte(PortMAC(port+1)), []byte(PortMAC(port)), tt.packet)
		if _, err := s.portIngressProg.Run(&ebpf.RunOptions{Data: frame}); err != nil {
			t.Fatalf("%s: %v", tt.name, err)
		}

		want := Counters{Seen: 1, Bytes: uint64(len(frame)), Data: tt.data, Connects: tt.connects}
		if tt.packet[ttl] != netns.DialTTL {
			want.Foreign = tt.data + tt.connects
		}
		if got, err := s.Counters(port, port+1); err != nil || got != want {
			t.Errorf("%s: counters = %+v, %v; want %+v", tt.name, got, err, want)
		}
	}
}
