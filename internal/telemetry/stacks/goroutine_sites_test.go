package stacks

import (
	"strings"
	"testing"

	"brownout/internal/run"
	"brownout/internal/sys/goroutines"
)

const (
	httpHandler  = "runtime.goexit;net/http.(*conn).serve;net/http.serverHandler.ServeHTTP;main.handle;"
	mutexFrames  = "sync.(*Mutex).Lock;internal/sync.(*Mutex).lockSlow;runtime.semacquire1;runtime.gopark"
	selectFrames = "runtime.selectgo;runtime.gopark"
	sleepFrames  = "time.Sleep;runtime.gopark"
	readFrames   = "net.(*conn).Read;internal/poll.(*FD).Read;runtime.netpollblock;runtime.gopark"
)

func stackOf(frames string) *goroutines.Stack {
	return &goroutines.Stack{Frames: strings.Split(frames, ";")}
}

func TestParkSiteClassifiesTheWait(t *testing.T) {
	for frames, want := range map[string]run.GoroutineWait{
		mutexFrames: run.WaitMutex,
		"sync.(*RWMutex).RLock;runtime.semacquire1;runtime.gopark": run.WaitMutex,
		"database/sql.(*DB).conn;" + mutexFrames:                   run.WaitMutex,

		selectFrames: run.WaitChannel,
		"sync.(*Cond).Wait;sync.runtime_notifyListWait;runtime.gopark":  run.WaitChannel,
		"net/http.(*Transport).roundTrip;main.proxyURL;" + selectFrames: run.WaitChannel,

		"database/sql.(*DB).conn;" + selectFrames:                                         run.WaitPool,
		"net/http.(*Transport).getConn;" + selectFrames:                                   run.WaitPool,
		"golang.org/x/sync/semaphore.(*Weighted).Acquire;" + selectFrames:                 run.WaitPool,
		"github.com/redis/go-redis/v9/internal/pool.(*ConnPool).waitTurn;" + selectFrames: run.WaitPool,

		"database/sql.(*DB).conn;github.com/lib/pq.dial;" + readFrames:                           run.WaitNetwork,
		"net/http.(*persistConn).roundTrip;" + selectFrames:                                      run.WaitNetwork,
		"net/http.(*http2ClientConn).roundTrip;" + selectFrames:                                  run.WaitNetwork,
		"google.golang.org/grpc/internal/transport.(*ClientStream).waitOnHeader;" + selectFrames: run.WaitNetwork,

		sleepFrames: run.WaitSleep,
		"golang.org/x/time/rate.(*Limiter).wait;" + selectFrames: run.WaitSleep,

		"runtime.mallocgc;runtime.gcAssistAlloc;runtime.gcParkAssist;runtime.gopark":   run.WaitGC,
		"os.(*File).Read;internal/poll.(*FD).Read;runtime.netpollblock;runtime.gopark": run.WaitOther,
	} {
		if got := newParkSite(stackOf(httpHandler + frames)).wait; got != want {
			t.Errorf("%s: wait = %s, want %s", frames, got, want)
		}
	}
	timer := stackOf(httpHandler + selectFrames)
	timer.AwaitsTimer = true
	if got := newParkSite(timer).wait; got != run.WaitSleep {
		t.Errorf("a select on a timer: wait = %s, want sleep", got)
	}
}

func TestParkSiteFindsTheRoleInTheInnermostKnownFrame(t *testing.T) {
	for frames, want := range map[string]goroutineRole{
		httpHandler: roleHandler,
		"net/http/internal/http2.(*serverConn).runHandler;main.handle;": roleHandler,
		"google.golang.org/grpc.(*Server).processUnaryRPC;main.get;":    roleHandler,
		fasthttpServe + ";main.handle;":                                 roleHandler,

		httpHandler + "google.golang.org/grpc.(*Server).processStreamingRPC;main.watch;": roleStream,
		httpHandler + "go.etcd.io/etcd/api/rafthttp.(*streamHandler).ServeHTTP;":         roleStream,

		"net/http.(*conn).serve;bufio.(*Reader).Peek;":              roleBackground,
		httpHandler + "golang.org/x/net/http2.(*serverConn).serve;": roleBackground,
		fasthttpServe + ";bufio.(*Reader).Peek;":                    roleBackground,
		"runtime.gcBgMarkWorker;":                                   roleBackground,

		"main.worker;": roleUnknown,
	} {
		if got := newParkSite(stackOf(frames + selectFrames)).role; got != want {
			t.Errorf("%s: role = %d, want %d", frames, got, want)
		}
	}
}
