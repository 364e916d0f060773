package bpf

import (
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"testing"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
)

func TestBPFSupportCheckSucceedsOrReportsUnsupported(t *testing.T) {
	needs.Host(t, needs.Root)
	if err := Probe(); err != nil && !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("probe failed: %v", err)
	}
}

// TestLoadingBPFProgramsWithoutPrivilegesReturnsUnsupportedError loads the programs from a thread that has dropped its
// capabilities.
func TestLoadingBPFProgramsWithoutPrivilegesReturnsUnsupportedError(t *testing.T) {
	needs.Host(t, needs.Root)
	answer := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread exits with this goroutine
		header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
		var none [2]unix.CapUserData
		if err := unix.Capset(&header, &none[0]); err != nil {
			answer <- fmt.Errorf("drop capabilities: %w", err)
			return
		}
		_, err := loadSteering()
		answer <- asUnsupported(err)
	}()
	if err := <-answer; !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("load = %v, want unsupported", err)
	}
}

// TestBPFProgramsPassOrDropFramesByLinkAndCountThem runs both programs on test frames, without attaching them to a
// device.
func TestBPFProgramsPassOrDropFramesByLinkAndCountThem(t *testing.T) {
	needs.Host(t, needs.Root)
	s, err := Load()
	if errors.Is(err, errors.ErrUnsupported) {
		needs.Host(t, needs.Need{Name: "bpf", Probe: func() error { return err }})
	}
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for pair, rule := range map[[2]int]Rule{{0, 1}: Drop, {0, 2}: Wire} {
		if err := s.Set(pair[0], pair[1], rule); err != nil {
			t.Fatal(err)
		}
	}
	frame := func(src, dst int) []byte {
		b := make([]byte, 64)
		copy(b, PortMAC(dst))
		copy(b[6:], PortMAC(src))
		b[12] = 0x08
		return b
	}
	broadcast := frame(3, 0)
	copy(broadcast, []byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff})
	const next, shot = ^uint32(0), uint32(tcActShot)
	for _, tt := range []struct {
		name     string
		program  *ebpf.Program
		frame    []byte
		want     uint32
		src, dst int
		counted  Counters
	}{
		{"frame with the Pass rule continues to the bridge", s.portIngressProg, frame(1, 0), next, 1, 0, Counters{Seen: 1, Bytes: 64}},
		{"frame with the Drop rule is dropped", s.portIngressProg, frame(0, 1), shot, 0, 1, Counters{Seen: 1, Bytes: 64, Dropped: 1}},
		{"frame with the Wire rule is dropped if no link emulator is attached", s.portIngressProg, frame(0, 2), shot, 0, 2, Counters{Seen: 1, Bytes: 64, Wired: 1, Dropped: 1}},
		{"broadcast frame is dropped", s.portIngressProg, broadcast, shot, 3, -1, Counters{Seen: 1, Bytes: 64, Dropped: 1}},
		{"frame from the link emulator is dropped if its rule is Drop", s.forwardProg, frame(0, 1), shot, 0, 1, Counters{Seen: 1, Bytes: 64, Dropped: 2}},
		{"frame from the link emulator is dropped if its port has no device", s.forwardProg, frame(5, 6), shot, 5, 6, Counters{Dropped: 1}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := tt.program.Run(&ebpf.RunOptions{Data: tt.frame})
			if errors.Is(err, ebpf.ErrNotSupported) {
				t.Skip("needs BPF_PROG_TEST_RUN")
			}
			if err != nil || got != tt.want {
				t.Errorf("program returned %d, %v; want %d", int32(got), err, int32(tt.want))
			}
			if c, err := s.Counters(tt.src, tt.dst); err != nil || c != tt.counted {
				t.Errorf("counters = %+v, %v; want %+v", c, err, tt.counted)
			}
		})
	}
}

func TestMissingKernelFeatureBecomesUnsupportedError(t *testing.T) {
	for _, err := range []error{unix.EPERM, unix.ENOSYS, unix.ENOENT, ebpf.ErrNotSupported, fs.ErrPermission} {
		if got := asUnsupported(fmt.Errorf("x: %w", err)); !errors.Is(got, errors.ErrUnsupported) {
			t.Errorf("%v became %v", err, got)
		}
	}
	if got := asUnsupported(unix.ENOMEM); errors.Is(got, errors.ErrUnsupported) {
		t.Errorf("no memory became %v", got)
	}
}
