package stages

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"brownout/kvserver/stages/stagefile"
)

func TestProcessStallIsAttributedToCPUWaitStopSignalOrGC(t *testing.T) {
	const ms = int64(time.Millisecond)
	stall := func(code uint8, from, until int64) stagefile.Record {
		return stagefile.Record{Kind: stagefile.Still, Code: code, Peer: stagefile.NoPeer, T: [9]int64{stagefile.StillFrom: from * ms, stagefile.StillUntil: until * ms}}
	}
	for _, tt := range []struct {
		name                                    string
		now, noCPU, lastExpiry, used, collected int64 // all in ms; now and lastExpiry count from the due time of 100 ms
		want                                    []stagefile.Record
	}{
		{"waiting for a CPU", 7, 7, 6, 0, 0, []stagefile.Record{stall(stagefile.NoCPU, 100, 107)}},
		{"the process is stopped", 50, 0, 50, 0, 0, []stagefile.Record{stall(stagefile.Stopped, 100, 150)}},
		{"a GC pause", 50, 0, 0, 0, 49, []stagefile.Record{stall(stagefile.Collecting, 100, 150)}},
		{"stopped while returning from the kernel", 50, 0, 0, 2, 0, []stagefile.Record{stall(stagefile.Stopped, 100, 150)}},
		{"briefly delayed by other goroutines", 5, 0, 0, 0, 0, []stagefile.Record{stall(stagefile.Busy, 100, 105)}},
		{"long delay by other goroutines", 50, 0, 0, 49, 0, []stagefile.Record{stall(stagefile.Busy, 100, 150)}},
		{"CPU wait, stop and GC pause in sequence", 60, 10, 40, 0, 15, []stagefile.Record{stall(stagefile.NoCPU, 100, 110), stall(stagefile.Stopped, 110, 140), stall(stagefile.Collecting, 140, 160)}},
	} {
		got := classifyStall(100*ms, (100+tt.now)*ms, tt.noCPU*ms, (100+tt.lastExpiry)*ms, tt.used*ms,
			func() int64 { return tt.collected * ms })
		if d := cmp.Diff(tt.want, got); d != "" {
			t.Errorf("%s: %s", tt.name, d)
		}
	}
}

// TestRecorderRecordsStallWhenProcessGetsSIGSTOP stops a child process that has a Recorder for one second, and expects
// Stopped records in its trace.
func TestRecorderRecordsStallWhenProcessGetsSIGSTOP(t *testing.T) {
	const file, length = "STAGES_TEST_FILE", time.Second
	if path := os.Getenv(file); path != "" {
		r, err := Open(path, stagefile.Header{Node: "n1"})
		if err != nil {
			t.Fatal(err)
		}
		os.Stdout.WriteString("open\n")
		os.Stdin.Read(make([]byte, 1)) // blocks until the parent closes stdin
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		return
	}
	path := filepath.Join(t.TempDir(), "stages.bin")
	c := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	c.Env = append(os.Environ(), file+"="+path)
	in, err := c.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := c.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	awaitStallTimer(t, c.Process.Pid)
	if err := c.Process.Signal(unix.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	if _, err := unix.Wait4(c.Process.Pid, nil, unix.WUNTRACED, nil); err != nil {
		t.Fatal(err)
	}
	<-time.After(length)
	if err := c.Process.Signal(unix.SIGCONT); err != nil {
		t.Fatal(err)
	}
	in.Close()
	if err := c.Wait(); err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var recs []stagefile.Record
	stopped := int64(0)
	if err := stagefile.Read(bytes.NewReader(b), func(_ *stagefile.Header, r *stagefile.Record) {
		recs = append(recs, *r)
		if r.Kind == stagefile.Still && r.Code == stagefile.Stopped {
			stopped += r.T[stagefile.StillUntil] - r.T[stagefile.StillFrom]
		}
	}); err != nil {
		t.Fatal(err)
	}
	if stopped < int64(length)/4 {
		t.Errorf("stopped for %v, noted %v: %+v", length, time.Duration(stopped), recs)
	}
}

// awaitStallTimer waits until a process has set a periodic timer, as watchStalls does when it begins.
func awaitStallTimer(t *testing.T, pid int) {
	t.Helper()
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(time.Millisecond) {
		paths, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fdinfo/*", pid))
		for _, path := range paths {
			info, _ := os.ReadFile(path) // fails if the file was closed meanwhile
			_, interval, isTimer := strings.Cut(string(info), "it_interval: ")
			if isTimer && !strings.HasPrefix(interval, "(0, 0)") {
				return
			}
		}
	}
	t.Fatal("the process has set no periodic timer")
}
