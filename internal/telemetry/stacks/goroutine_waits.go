package stacks

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"brownout/internal/run"
	"brownout/internal/sys/goroutines"
)

const (
	// maxActiveReads and maxInactiveReads bound the goroutines of a process that one poll reads.
	maxActiveReads   = 96
	maxInactiveReads = 32
	// maxFirstReads bounds the goroutines, the newest, that the first poll reads to find the streams that are open.
	maxFirstReads = 8192
	// maxNewActive is how many of the goroutines that are listed together, the newest, are presumed to be active.
	maxNewActive = 512
	// inactiveAfter is the time after which a goroutine that has not run, and serves no request, becomes inactive.
	inactiveAfter = int64(time.Second)
	// maxRequestAge is the age at which a request is taken for a long-lived stream.
	maxRequestAge      = int64(5 * time.Second)
	maxGoroutineStacks = 10   // stacks per node and second that are written in full
	maxParkSites       = 4096 // number of classified stacks that are cached for each process
)

// A goroutineSource reads the goroutines of a process, as [goroutines.Process] does.
type goroutineSource interface {
	ListNew() ([]uint64, error)
	Update([]*goroutines.Goroutine) error
}

// A goroutineProfile estimates how long the goroutines of one process wait at each stack while they serve requests.
//
// A process may have 100 000 goroutines, most of them idle. Each poll therefore reads one random sample of the recently
// active goroutines and one of the others, and weights each goroutine by the inverse of its chance to be read. Both
// groups are fixed before the poll, so the estimate is unbiased.
type goroutineProfile struct {
	source goroutineSource
	random *rand.Rand
	all    []*trackedGoroutine
	active []*trackedGoroutine
	byAddr map[uint64]*trackedGoroutine
	sites  map[*goroutines.Stack]*parkSite

	// waits holds the nanoseconds that handlers waited at each site since the last call of takeWaits.
	waits map[*parkSite]float64
	// childWaits divides the time in waits by the sites of the goroutines that the handlers had started. The site of a
	// child that was not parked is nil.
	childWaits map[*parkSite]map[*parkSite]float64
}

// A trackedGoroutine is a g structure together with what earlier polls found in it.
type trackedGoroutine struct {
	goroutines.Goroutine
	isActive bool  // whether the goroutine is in [goroutineProfile.active]
	activeAt int64 // when the goroutine was last found to have run or to serve a request
	// predatesProfile is true if the goroutine existed before the first poll and has not been read yet.
	predatesProfile bool
	lastID          uint64
	startedAt       int64 // when lastID was first seen

	request       requestIdentity // the zero value if the goroutine was serving no request
	requestStart  int64           // when request was first seen
	isKnownStream bool            // whether the last two reads found the same request, and it was old
}

// A requestIdentity distinguishes the requests that one g structure serves in succession.
type requestIdentity struct {
	goroutineID, stackEnd uint64
	checksum              uint32 // of the frames that called the handler, which point to the request
}

// A sampledGoroutine is a goroutine that a poll has chosen to read.
type sampledGoroutine struct {
	*trackedGoroutine
	weight float64   // number of goroutines that this one represents
	site   *parkSite // nil if the goroutine is not parked
}

func newGoroutineProfile(source goroutineSource, random *rand.Rand) *goroutineProfile {
	return &goroutineProfile{
		source: source, random: random, byAddr: map[uint64]*trackedGoroutine{},
		sites: map[*goroutines.Stack]*parkSite{}, waits: map[*parkSite]float64{},
		childWaits: map[*parkSite]map[*parkSite]float64{},
	}
}

// poll adds the elapsed nanoseconds to the sites at which goroutines that serve requests are parked. traced holds the
// addresses of the goroutines that are known to have read an unanswered request.
func (p *goroutineProfile) poll(now, elapsed int64, traced []uint64) error {
	isFirstPoll := len(p.all) == 0
	if err := p.listNew(now, isFirstPoll); err != nil {
		return err
	}
	isTraced := map[uint64]bool{}
	for _, addr := range traced {
		if g := p.byAddr[addr]; g != nil {
			isTraced[addr] = true
			p.activate(g, now)
		}
	}
	sample := p.chooseSample(isFirstPoll)
	batch := make([]*goroutines.Goroutine, len(sample))
	for i, g := range sample {
		batch[i] = &g.Goroutine
	}
	if err := p.source.Update(batch); err != nil {
		return err
	}
	p.addSample(sample, now, elapsed, isTraced)
	p.active = slices.DeleteFunc(p.active, func(g *trackedGoroutine) bool { return !g.isActive })
	return nil
}

// addSample adds the waits of goroutines that have just been read, and decides which of them are active.
func (p *goroutineProfile) addSample(sample []sampledGoroutine, now, elapsed int64, isTraced map[uint64]bool) {
	var parents, others []sampledGoroutine
	for _, g := range sample {
		g.site = p.siteOf(g.Stack)
		if g.ID != g.lastID {
			g.lastID = g.ID
			g.startedAt = now
		}
		waitsForRequest := g.followRequest(now, isTraced[g.Addr])
		g.predatesProfile = false
		if waitsForRequest || g.HasRun {
			p.activate(g.trackedGoroutine, now)
		}
		g.isActive = g.isActive && now-g.activeAt < inactiveAfter
		switch {
		case waitsForRequest:
			p.waits[g.site] += g.weight * float64(elapsed)
			if g.site.mayAwaitChildren && len(parents) < maxActiveReads+maxInactiveReads { // bounds the first poll
				parents = append(parents, g)
			}
		case g.ID != 0 && (g.site == nil || g.site.role == roleUnknown):
			others = append(others, g)
		}
	}
	for _, parent := range parents {
		p.addChildWaits(parent, others, elapsed)
	}
}

// listNew starts to track the g structures that the process has created since the last poll.
func (p *goroutineProfile) listNew(now int64, isFirstPoll bool) error {
	addrs, err := p.source.ListNew()
	added := make([]trackedGoroutine, len(addrs))
	for i, addr := range addrs {
		g := &added[i]
		g.Addr = addr
		g.predatesProfile = isFirstPoll
		p.all = append(p.all, g)
		p.byAddr[addr] = g
		if len(addrs)-i <= maxNewActive {
			p.activate(g, now)
		}
	}
	return err
}

func (p *goroutineProfile) activate(g *trackedGoroutine, now int64) {
	g.activeAt = now
	if !g.isActive {
		g.isActive = true
		p.active = append(p.active, g)
	}
}

// chooseSample returns the goroutines that one poll reads.
func (p *goroutineProfile) chooseSample(isFirstPoll bool) []sampledGoroutine {
	sample := make([]sampledGoroutine, 0, min(len(p.all), maxActiveReads+maxInactiveReads))
	if isFirstPoll {
		for _, g := range p.all[max(len(p.all)-maxFirstReads, 0):] {
			sample = append(sample, sampledGoroutine{trackedGoroutine: g, weight: 1})
		}
		return sample
	}
	// choose takes goroutines at equal distances from a random start, which gives each the same chance.
	choose := func(from []*trackedGoroutine, limit int, wantActive bool) {
		step := max(float64(len(from))/float64(limit), 1)
		for at := p.random.Float64() * step; int(at) < len(from); at += step {
			if g := from[int(at)]; g.isActive == wantActive {
				sample = append(sample, sampledGoroutine{trackedGoroutine: g, weight: step})
			}
		}
	}
	choose(p.active, maxActiveReads, true)
	choose(p.all, maxInactiveReads, false)
	return sample
}

// siteOf returns the classification of a stack, or nil if the stack is nil.
func (p *goroutineProfile) siteOf(stack *goroutines.Stack) *parkSite {
	if stack == nil {
		return nil
	}
	if p.sites[stack] == nil {
		if len(p.sites) >= maxParkSites {
			clear(p.sites)
		}
		p.sites[stack] = newParkSite(stack)
	}
	return p.sites[stack]
}

// followRequest records which request the goroutine serves, and reports whether its wait delays that request.
//
// The handler of a stream, a WebSocket or a long poll waits for events most of the time, which delays no request. A
// request is taken for one of those if it is old, or began before the profile. Only its waits for locks and pools then
// count.
func (g sampledGoroutine) followRequest(now int64, isTraced bool) bool {
	if g.site == nil {
		return false
	}
	if g.site.role == roleBackground || (g.site.role == roleUnknown && !isTraced) {
		g.request = requestIdentity{}
		return false
	}
	current := requestIdentity{g.ID, g.StackEnd, g.Checksum(g.site.roleFrame)}
	// Moving a stack changes the pointers in it, and so its checksum, although a stream is still the same.
	hasMoved := g.isKnownStream && current.goroutineID == g.request.goroutineID &&
		current.stackEnd != g.request.stackEnd
	switch {
	case g.predatesProfile && !isTraced:
		g.requestStart = now - maxRequestAge
	case current != g.request && !hasMoved:
		g.requestStart = now
	}
	isOld := now-g.requestStart >= maxRequestAge
	g.isKnownStream = isOld && current == g.request
	g.request = current
	isStream := g.site.role == roleStream || isOld
	return !isStream || g.site.wait == run.WaitMutex || g.site.wait == run.WaitPool
}

// addChildWaits divides a handler's elapsed time equally among those candidates that it started for its request.
func (p *goroutineProfile) addChildWaits(parent sampledGoroutine, candidates []sampledGoroutine, elapsed int64) {
	var children []sampledGoroutine
	for _, g := range candidates {
		isDialing := g.site != nil && g.site.wait == run.WaitNetwork
		if g.ParentID == parent.ID && g.startedAt >= parent.requestStart &&
			(parent.site.wait != run.WaitPool || isDialing) {
			children = append(children, g)
		}
	}
	for _, child := range children {
		if p.childWaits[parent.site] == nil {
			p.childWaits[parent.site] = map[*parkSite]float64{}
		}
		share := parent.weight * child.weight / float64(len(children))
		p.childWaits[parent.site][child.site] += share * float64(elapsed)
	}
}

// A goroutineWaitKey identifies a [run.GoroutineStack].
type goroutineWaitKey struct {
	frames string
	wait   run.GoroutineWait
}

// takeWaits adds the nanoseconds since its last call to sums. The time for which a handler waited for its own
// goroutines counts at their stacks, appended to the handler's, or not at all while they were running.
func (p *goroutineProfile) takeWaits(sums map[goroutineWaitKey]int64) {
	add := func(frames []string, wait run.GoroutineWait, ns float64) {
		if rounded := int64(math.Round(ns)); rounded > 0 {
			slices.Reverse(frames)
			sums[goroutineWaitKey{joinFrames(frames), wait}] += rounded
		}
	}
	for site, ns := range p.waits {
		var childNS float64
		for _, ns := range p.childWaits[site] {
			childNS += ns
		}
		for child, part := range p.childWaits[site] {
			if child != nil { // sampled children can represent more time than their parents waited
				add(slices.Concat(site.callers(), child.frames), child.wait, part*min(ns/childNS, 1))
			}
		}
		add(slices.Clone(site.frames), site.wait, ns-childNS)
	}
	clear(p.waits)
	clear(p.childWaits)
}

// foldGoroutineWaits keeps the stacks with the most time in full, and merges the others into one stack for each kind of
// wait. The result is in descending order of time.
func foldGoroutineWaits(sums map[goroutineWaitKey]int64) []run.GoroutineStack {
	sorted := func(sums map[goroutineWaitKey]int64) (stacks []run.GoroutineStack) {
		for key, ns := range sums {
			stacks = append(stacks, run.GoroutineStack{Stack: run.Stack{Frames: key.frames, NS: ns}, Wait: key.wait})
		}
		slices.SortFunc(stacks, func(a, b run.GoroutineStack) int {
			return cmp.Or(cmp.Compare(b.NS, a.NS), cmp.Compare(a.Frames, b.Frames))
		})
		return stacks
	}
	folded := map[goroutineWaitKey]int64{}
	for i, s := range sorted(sums) {
		if i >= maxGoroutineStacks {
			s.Frames = "[other];[" + string(s.Wait) + "]"
		}
		folded[goroutineWaitKey{s.Frames, s.Wait}] += s.NS
	}
	return sorted(folded)
}
