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

// waitForParked returns a parked goroutine whose frames, joined with semicolons, contain part.
func (r *selfReader) waitForParked(t *testing.T, part string) *Goroutine {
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
			if g.Stack != nil && strings.Contains(strings.Join(g.Stack.Frames, ";"), part) {
				return g
			}
		}
	}
	t.Fatalf("no goroutine is parked in %s", part)
	return nil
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
	g := r.waitForParked(t, ".callLockInline")
	const pkg = "brownout/internal/sys/goroutines."
	want := []string{"runtime.goexit", pkg + "callLockInline", pkg + "lockInline", "sync.(*RWMutex).Lock"}
	if got := g.Stack.Frames; !slices.Equal(got[:len(want)], want) || got[len(got)-1] != "runtime.gopark" {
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
	for part, want := range map[string]bool{
		".sleepOrCancel;runtime.selectgo":    true,
		".receiveOrTimeOut;runtime.selectgo": false,
		".awaitCancel;runtime.chanrecv":      false,
	} {
		if g := r.waitForParked(t, part); g.Stack.AwaitsTimer != want {
			t.Errorf("AwaitsTimer = %v at %q, want %v", !want, g.Stack.Frames, want)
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
