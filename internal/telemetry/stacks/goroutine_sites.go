package stacks

import (
	"regexp"
	"slices"
	"strings"

	"brownout/internal/run"
	"brownout/internal/sys/goroutines"
)

// A parkSite is a call stack at which goroutines are parked, with what its function names reveal.
type parkSite struct {
	frames    []string // outermost first
	wait      run.GoroutineWait
	role      goroutineRole
	roleFrame int // index of the frame that shows the role; the innermost frame if the role is unknown
	// mayAwaitChildren is true if a goroutine that is parked here may be waiting for goroutines that it started.
	mayAwaitChildren bool
}

// A goroutineRole is what a goroutine does for a server.
type goroutineRole int

const (
	roleUnknown    goroutineRole = iota
	roleHandler                  // handles a request
	roleStream                   // handles a long-lived stream, and is often idle
	roleBackground               // waits for the next request, or does a library's housekeeping
)

// rolesByFunction holds the functions that show a goroutine's role. The innermost one in a stack decides. The functions
// of HTTP/2 have the names that [canonicalHTTP2Name] returns.
var rolesByFunction = map[string]goroutineRole{
	"net/http.serverHandler.ServeHTTP":                 roleHandler,
	"net/http.(*timeoutHandler).ServeHTTP.func1":       roleHandler,
	"http2.(*serverConn).runHandler":                   roleHandler,
	"net/rpc.(*service).call":                          roleHandler,
	"google.golang.org/grpc.(*Server).processUnaryRPC": roleHandler,

	"google.golang.org/grpc.(*Server).processStreamingRPC": roleStream,

	"net/http.(*conn).serve":                        roleBackground,
	"net/http.(*connReader).backgroundRead":         roleBackground,
	"net/http.(*timeoutHandler).ServeHTTP":          roleBackground, // another goroutine runs the handler
	"net/http.(*persistConn).readLoop":              roleBackground,
	"net/http.(*persistConn).writeLoop":             roleBackground,
	"http2.(*serverConn).serve":                     roleBackground,
	"http2.(*serverConn).readFrames":                roleBackground,
	"http2.(*ClientConn).readLoop":                  roleBackground,
	"net/http.setRequestCancel.func4":               roleBackground, // enforces a client's timeout
	"net/rpc.(*Server).ServeCodec":                  roleBackground,
	"database/sql.(*Rows).awaitDone":                roleBackground,
	"database/sql.(*Tx).awaitDone":                  roleBackground,
	"google.golang.org/grpc.(*Server).serveStreams": roleBackground,
}

// fasthttpServe is the prefix of the function that both reads fasthttp's requests and calls their handler.
const fasthttpServe = "github.com/valyala/fasthttp.(*Server).serveConn"

// fasthttpReaders are the prefixes of the functions with which [fasthttpServe] waits for a request.
var fasthttpReaders = []string{
	"bufio.", "crypto/tls.", "github.com/valyala/fasthttp.acquireByteReader", "github.com/valyala/fasthttp.(*Request)",
	"github.com/valyala/fasthttp.(*RequestHeader)", "github.com/valyala/fasthttp.(*Server).getNextProto",
}

// A waitRule gives the kind of wait in the functions that have one of the prefixes.
type waitRule struct {
	wait     run.GoroutineWait
	prefixes []string
}

// primitiveRules classify the functions of the runtime and of package sync. The first rule that matches any of them
// decides.
var primitiveRules = []waitRule{
	{run.WaitGC, []string{"runtime.gc", "runtime.GC", "runtime.stopTheWorld"}},
	{run.WaitNetwork, []string{"runtime.netpollblock"}},
	{run.WaitMutex, []string{"sync.(*Mutex).", "sync.(*RWMutex).", "internal/poll.(*fdMutex)."}},
	{run.WaitSleep, []string{"time.Sleep"}},
	{run.WaitChannel, []string{"runtime.chan", "runtime.selectgo", "sync.(*Cond).", "sync.(*WaitGroup)."}},
}

// primitivePackages are the prefixes of the functions that lie between a caller and the point at which it parks.
var primitivePackages = []string{"runtime.", "sync.", "internal/sync.", "internal/poll.", "time.Sleep"}

// libraryRules classify a wait on a channel or condition variable by the function that waits, because libraries
// implement other kinds of wait with them. The first rule that matches decides.
var libraryRules = []waitRule{
	{run.WaitPool, []string{
		"database/sql.(*DB).conn", "net/http.(*Transport).getConn", "golang.org/x/sync/semaphore.",
		"http2.(*ClientConn).awaitOpenSlotForStream", "golang.org/x/sync/errgroup.(*Group).Go",
		"github.com/jackc/puddle.(*Pool).Acquire", "github.com/gomodule/redigo/redis.(*Pool).",
		"github.com/valyala/fasthttp.(*HostClient).AcquireConn",
		"github.com/valyala/fasthttp.(*HostClient).acquireConn",
		"github.com/redis/go-redis/internal/pool.(*ConnPool).waitTurn", "github.com/redis/go-redis/internal.(*FastSem",
		"github.com/redis/go-redis/internal.(*FIFOSem", "github.com/go-redis/redis/internal/pool.(*ConnPool).waitTurn",
		"go.mongodb.org/mongo-driver/x/mongo/driver/topology.(*pool).checkOut", "github.com/panjf2000/ants.",
	}},
	{run.WaitSleep, []string{"golang.org/x/time/rate.", "github.com/cenkalti/backoff.", "github.com/avast/retry-go."}},
	{run.WaitNetwork, []string{
		"net.", "net/http.(*persistConn).", "net/http.(*bodyEOFSignal).", "net/http.(*Transport).",
		"net/http.(*connReader).", "net/rpc.(*Client).", "http2.",
		"google.golang.org/grpc.", "google.golang.org/grpc/internal/transport.",
		"github.com/jackc/", "github.com/redis/", "github.com/go-redis/", "go.mongodb.org/", "github.com/gocql/",
		"github.com/nats-io/nats%2ego.", "github.com/rabbitmq/amqp091-go.", "github.com/IBM/sarama.",
		"github.com/segmentio/kafka-go.", "github.com/twmb/franz-go/",
	}},
	{run.WaitOther, []string{"os/exec."}},
}

// newParkSite classifies a stack.
func newParkSite(stack *goroutines.Stack) *parkSite {
	frames := stack.Frames
	site := &parkSite{frames: frames, roleFrame: len(frames) - 1}
	for i := range frames {
		if role := roleOfFrame(frames, i); role != roleUnknown {
			site.role = role
			site.roleFrame = i
		}
	}
	callers := site.callers()
	primitives := frames[len(callers):]
	site.wait = matchWaitRules(primitiveRules, primitives, run.WaitOther)
	if len(callers) == 0 { // one of the runtime's own goroutines
		site.role = roleBackground
		return site
	}
	caller := withoutMajorVersion(canonicalHTTP2Name(callers[len(callers)-1]))
	switch {
	case site.wait == run.WaitNetwork && strings.HasPrefix(caller, "os."): // a pipe or a terminal
		site.wait = run.WaitOther
	case site.wait == run.WaitChannel:
		site.wait = matchWaitRules(libraryRules, []string{caller}, run.WaitChannel)
		// getConn waits in the same place for a free connection and for one that another goroutine dials.
		site.mayAwaitChildren = caller == "net/http.(*Transport).getConn" ||
			(site.wait == run.WaitChannel && !slices.Contains(primitives, "runtime.chansend"))
		if site.wait == run.WaitChannel && stack.AwaitsTimer {
			site.wait = run.WaitSleep
		}
	}
	return site
}

// roleOfFrame returns the role that the ith of the frames shows.
func roleOfFrame(frames []string, i int) goroutineRole {
	switch name := frames[i]; {
	case strings.HasSuffix(name, "/rafthttp.(*streamHandler).ServeHTTP"): // etcd, whose module path varies
		return roleStream
	case !strings.HasPrefix(name, fasthttpServe):
		return rolesByFunction[canonicalHTTP2Name(name)]
	case i+1 == len(frames) || hasAnyPrefix(frames[i+1], fasthttpReaders):
		return roleBackground
	}
	return roleHandler
}

// callers returns the frames without the innermost ones, which belong to the runtime and its primitives.
func (s *parkSite) callers() []string {
	end := len(s.frames)
	for end > 0 && hasAnyPrefix(s.frames[end-1], primitivePackages) {
		end--
	}
	return s.frames[:end]
}

// matchWaitRules returns the wait of the first rule that matches one of the functions, or otherwise fallback.
func matchWaitRules(rules []waitRule, functions []string, fallback run.GoroutineWait) run.GoroutineWait {
	for _, rule := range rules {
		if slices.ContainsFunc(functions, func(name string) bool { return hasAnyPrefix(name, rule.prefixes) }) {
			return rule.wait
		}
	}
	return fallback
}

func hasAnyPrefix(name string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// canonicalHTTP2Name returns the same name for a function in each of the three copies of Go's HTTP/2 package.
var canonicalHTTP2Name = strings.NewReplacer(
	"golang.org/x/net/http2.", "http2.", "net/http/internal/http2.", "http2.",
	"net/http.(*http2", "http2.(*", "net/http.http2", "http2.",
).Replace

// withoutMajorVersion removes a path element such as "/v9" from a function's name.
func withoutMajorVersion(name string) string { return majorVersion.ReplaceAllString(name, "$1") }

var majorVersion = regexp.MustCompile(`/v[0-9]+([/.])`)
