package stacks

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/internal/sys/goroutines"
)

func TestGoroutineProfileDistinguishesRequestsOnOneConnection(t *testing.T) {
	source, err := new(goroutines.Opener).Open(os.Getpid())
	needs.Supported(t, err)
	entered := make(chan struct{}, 1)
	release := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		entered <- struct{}{}
		<-release
	}))
	defer server.Close()
	var client sync.WaitGroup
	defer client.Wait()
	defer close(release)
	profile := newGoroutineProfile(source, newGoroutinePoller().random)
	var now int64
	isCounted := func() bool {
		if err := profile.poll(now, 1, nil); err != nil {
			t.Fatal(err)
		}
		sums := map[goroutineWaitKey]int64{}
		profile.takeWaits(sums)
		for key := range sums {
			if key.wait == run.WaitChannel && strings.Contains(key.frames, t.Name()+".func1;runtime.chanrecv1") {
				return true
			}
		}
		return false
	}
	isCounted() // the requests begin after the first poll
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for request := range 2 {
		client.Go(func() {
			if response, err := server.Client().Get(server.URL); err == nil {
				response.Body.Close()
			}
		})
		<-entered // no poll finds the connection idle, so only the checksum shows that the request is new
		for deadline := time.Now().Add(time.Minute); !isCounted(); <-tick.C {
			if time.Now().After(deadline) {
				t.Fatalf("request %d is not counted", request)
			}
		}
		now += maxRequestAge
		release <- struct{}{}
		client.Wait()
	}
}

func TestDescribeGoroutineErrorReportsOnlyWhatIsMissing(t *testing.T) {
	for _, test := range []struct {
		err  error
		want string // a part of the description; "" if there is none
	}{
		{&goroutines.UnsupportedError{Version: "go1.17.2"}, "go1.17.2, which is not a known release; build it with"},
		{&goroutines.UnsupportedError{Arch: "aarch64"}, "only amd64"},
		{fmt.Errorf("read its memory: %w", syscall.EPERM), "CAP_SYS_PTRACE"},
		{fmt.Errorf("read its memory: %w", syscall.ESRCH), ""},
		{&os.PathError{Op: "open", Err: syscall.ENOENT}, ""},
		{nil, ""},
	} {
		got := describeGoroutineError(test.err)
		if !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("describeGoroutineError(%v) = %q, want %q", test.err, got, test.want)
		}
	}
}
