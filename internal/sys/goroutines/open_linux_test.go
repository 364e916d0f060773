package goroutines

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"brownout/internal/dev/needs"
)

// A selfReader reads the goroutines of the test's own process.
type selfReader struct {
	process *Process
	all     []*Goroutine
}

func newSelfReader(t *testing.T) *selfReader {
	t.Helper()
	p, err := new(Opener).Open(os.Getpid())
	needs.Supported(t, err)
	return &selfReader{process: p}
}

// waitForParked returns a goroutine that is parked in a function whose name has the suffix, and that function's frame.
func (r *selfReader) waitForParked(t *testing.T, suffix string) (*Goroutine, int) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); runtime.Gosched() {
		addrs, err := r.process.ListNew()
		for _, addr := range addrs {
			r.all = append(r.all, &Goroutine{Addr: addr})
		}
		if err := errors.Join(err, r.process.Update(r.all)); err != nil {
			t.Fatal(err)
		}
		for _, g := range r.all {
			if g.Stack == nil {
				continue
			}
			i := slices.IndexFunc(g.Stack.Frames, func(f string) bool { return strings.HasSuffix(f, suffix) })
			if i >= 0 {
				return g, i
			}
		}
	}
	t.Fatalf("no goroutine is parked in %s", suffix)
	return nil, 0
}

func lockInline(mu *sync.RWMutex) { mu.Lock() }

func callLockInline(mu *sync.RWMutex) {
	lockInline(mu)
	defer mu.Unlock()
}

func TestUpdateReadsInlinedFramesAndTheParent(t *testing.T) {
	r := newSelfReader(t)
	var mu sync.RWMutex
	mu.Lock()
	defer mu.Unlock()
	go callLockInline(&mu)
	g, at := r.waitForParked(t, ".callLockInline")
	const pkg = "brownout/internal/sys/goroutines."
	want := []string{pkg + "callLockInline", pkg + "lockInline", "sync.(*RWMutex).Lock", "sync.(*Mutex).Lock"}
	if got := g.Stack.Frames[at:]; !slices.Equal(got[:len(want)], want) || got[len(got)-1] != "runtime.gopark" {
		t.Errorf("frames = %q, want %q and finally runtime.gopark", got, want)
	}
	trace := make([]byte, 64)
	runtime.Stack(trace, false)
	if own := strings.Fields(string(trace))[1]; strconv.FormatUint(g.ParentID, 10) != own {
		t.Errorf("ParentID = %d, want %s", g.ParentID, own)
	}
}

func sleepOrCancel(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-time.After(time.Hour):
	}
}

func receiveOrTimeOut(results chan int) {
	select {
	case <-results:
	case <-time.After(time.Hour):
	}
}

func awaitCancel(ctx context.Context) { <-ctx.Done() }

func TestAwaitsTimerDistinguishesSleepsFromTimeouts(t *testing.T) {
	r := newSelfReader(t)
	results := make(chan int)
	defer close(results)
	go sleepOrCancel(t.Context())
	go receiveOrTimeOut(results)
	go awaitCancel(t.Context())
	for function, want := range map[string]bool{
		".sleepOrCancel": true, ".receiveOrTimeOut": false, ".awaitCancel": false,
	} {
		if g, _ := r.waitForParked(t, function); g.Stack.AwaitsTimer != want {
			t.Errorf("%s: AwaitsTimer = %v, want %v", function, !want, want)
		}
	}
}

func TestOpenReportsAProgramInAnotherLanguage(t *testing.T) {
	cmd := exec.Command("sleep", "600")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	_, err := new(Opener).Open(cmd.Process.Pid)
	_ = cmd.Process.Kill()
	_ = cmd.Wait() // reports the kill
	if !errors.Is(err, ErrNotGo) {
		t.Errorf("Open returned %v, want ErrNotGo", err)
	}
}
