package stacks

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"brownout/internal/run"
	"brownout/internal/seed"
	"brownout/internal/sys/goroutines"
)

// fakeGoroutines is a [goroutineSource]. The address of a goroutine is its index.
type fakeGoroutines struct {
	all      []goroutines.Goroutine
	listed   int
	lastRead int // number of goroutines in the last update
}

// add adds count goroutines that are parked at frames, or are running if frames is "".
func (f *fakeGoroutines) add(count int, frames string, parentID uint64) {
	var stack *goroutines.Stack
	if frames != "" {
		stack = stackOf(frames)
	}
	for range count {
		addr := uint64(len(f.all))
		f.all = append(f.all, goroutines.Goroutine{Addr: addr, ID: addr + 1, ParentID: parentID, Stack: stack})
	}
}

func (f *fakeGoroutines) ListNew() (addrs []uint64, err error) {
	for ; f.listed < len(f.all); f.listed++ {
		addrs = append(addrs, uint64(f.listed))
	}
	return addrs, nil
}

func (f *fakeGoroutines) Update(batch []*goroutines.Goroutine) error {
	f.lastRead = len(batch)
	for _, g := range batch {
		*g = f.all[g.Addr]
	}
	return nil
}

// A profileDriver polls fake goroutines with a fake clock.
type profileDriver struct {
	fakeGoroutines
	profile *goroutineProfile
	now     int64
	traced  []uint64
}

// meanWaits polls for some seconds, and returns the mean number of waiting goroutines for each kind of wait.
func (d *profileDriver) meanWaits(t *testing.T, seconds int) map[run.GoroutineWait]float64 {
	t.Helper()
	if d.profile == nil {
		d.profile = newGoroutineProfile(&d.fakeGoroutines, seed.Stream(1, "test"))
	}
	const interval = int64(time.Second / 20)
	for range 20 * seconds {
		d.now += interval
		if err := d.profile.poll(d.now, interval, d.traced); err != nil {
			t.Fatal(err)
		}
	}
	sums := map[goroutineWaitKey]int64{}
	d.profile.takeWaits(sums)
	means := map[run.GoroutineWait]float64{}
	for key, ns := range sums {
		means[key.wait] += float64(ns) / float64(seconds) / 1e9
	}
	return means
}

func TestGoroutineProfileCountsOnlyWaitsThatDelayRequests(t *testing.T) {
	const waitGroup = httpHandler + "sync.(*WaitGroup).Wait;runtime.gopark"
	const getConn = httpHandler + "net/http.(*Transport).getConn;" + selectFrames
	type means = map[run.GoroutineWait]float64
	for _, test := range []struct {
		name     string
		frames   string
		children []string
		isTraced bool
		want     means
	}{
		{name: "handler", frames: httpHandler + selectFrames, want: means{run.WaitChannel: 1}},
		{name: "worker", frames: "main.work;" + mutexFrames},
		{name: "traced reader", frames: "main.work;" + mutexFrames, isTraced: true, want: means{run.WaitMutex: 1}},
		{name: "idle connection", frames: "net/http.(*conn).serve;" + readFrames, isTraced: true},
		{name: "stream", frames: "google.golang.org/grpc.(*Server).processStreamingRPC;main.watch;" + selectFrames},
		{
			name: "fan-out", frames: waitGroup,
			children: []string{readFrames, readFrames, "main.work;" + mutexFrames, ""},
			want:     means{run.WaitNetwork: 0.5, run.WaitMutex: 0.25},
		},
		{
			name: "child of the server", frames: waitGroup,
			children: []string{"net/http.(*connReader).backgroundRead;" + readFrames},
			want:     means{run.WaitChannel: 1},
		},
		{name: "full pool", frames: getConn, children: []string{""}, want: means{run.WaitPool: 1}},
		{name: "dial", frames: getConn, children: []string{readFrames}, want: means{run.WaitNetwork: 1}},
	} {
		t.Run(test.name, func(t *testing.T) {
			var d profileDriver
			d.add(1, "", 0)
			d.meanWaits(t, 1)
			d.add(1, test.frames, 0)
			for _, frames := range test.children {
				d.add(1, frames, d.all[1].ID)
			}
			if test.isTraced {
				d.traced = []uint64{1}
			}
			if got := d.meanWaits(t, 1); !maps.Equal(got, test.want) {
				t.Errorf("mean waits = %v, want %v", got, test.want)
			}
		})
	}
}

func TestGoroutineProfileTakesOldRequestsForStreams(t *testing.T) {
	var d profileDriver
	check := func(when string, wantChannel float64) {
		t.Helper()
		if got := d.meanWaits(t, 1); got[run.WaitChannel] != wantChannel || got[run.WaitMutex] != 1 {
			t.Errorf("%s: mean waits = %v, want %v on a channel and 1 on a mutex", when, got, wantChannel)
		}
	}
	d.add(1, httpHandler+selectFrames, 0)
	d.add(1, httpHandler+mutexFrames, 0)
	check("requests that began before the profile", 0)
	d.all[0].ID = 100
	check("a new request", 1)
	d.meanWaits(t, 4)
	check("after 5 s", 0)
	d.all[0].StackEnd = 4096
	check("after the stack has moved", 0)
}

func TestGoroutineProfileIsUnbiasedWithBoundedReads(t *testing.T) {
	var d profileDriver
	for range 100 {
		d.add(200, "net/http.(*conn).serve;"+readFrames, 0)
		d.add(9, httpHandler+mutexFrames, 0)
		d.add(3, httpHandler+"database/sql.(*DB).conn;"+selectFrames, 0)
	}
	got := d.meanWaits(t, 60)
	for wait, want := range map[run.GoroutineWait]float64{run.WaitMutex: 900, run.WaitPool: 300, run.WaitNetwork: 0} {
		if math.Abs(got[wait]-want) > want/20 {
			t.Errorf("%.0f goroutines wait for %s, want %.0f", got[wait], wait, want)
		}
	}
	if d.lastRead > maxActiveReads+maxInactiveReads {
		t.Errorf("a poll read %d goroutines", d.lastRead)
	}
}

func TestFoldGoroutineWaitsMergesSmallStacksByWait(t *testing.T) {
	sums := map[goroutineWaitKey]int64{{"a", run.WaitMutex}: 1, {"b", run.WaitMutex}: 2, {"c", run.WaitPool}: 1}
	for i := range maxGoroutineStacks {
		sums[goroutineWaitKey{fmt.Sprint("large", i), run.WaitNetwork}] = 100
	}
	want := []run.GoroutineStack{
		{Stack: run.Stack{Frames: "[other];[mutex]", NS: 3}, Wait: run.WaitMutex},
		{Stack: run.Stack{Frames: "[other];[pool]", NS: 1}, Wait: run.WaitPool},
	}
	if got := foldGoroutineWaits(sums)[maxGoroutineStacks:]; !slices.Equal(got, want) {
		t.Errorf("merged stacks = %v, want %v", got, want)
	}
}
