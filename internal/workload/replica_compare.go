package workload

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/run"
)

// Limits of the reads that go to each replica after the load.
const (
	// A round reads at least minKeysPerReplica keys. From a replica that answers, it reads more for up to
	// replicaRoundTime.
	minKeysPerReplica = 20
	maxKeysPerReplica = 2000
	replicaRoundTime  = 3 * time.Second
	// canaryRoundTime replaces replicaRoundTime until the canaries have been read.
	canaryRoundTime = 15 * time.Second

	replicaRetryPause = 100 * time.Millisecond
	// maxPatienceFactor is how many times [ReplicaComparison.Patience] the replicas get while they keep converging.
	maxPatienceFactor = 4
)

// A ReplicaComparison says what the replicas must show after the load.
type ReplicaComparison struct {
	// Logs names the log of each replica that has caught up. Replicas of the same log must hold the same data.
	Logs map[string]string `json:"logs,omitempty"`
	// WithoutPosition lists the replicas of one leader that report no position. Those that return the last canary have
	// caught up.
	WithoutPosition []string `json:"without_position,omitempty"`
	// MustServe lists the replicas that served reads before the load.
	MustServe []string `json:"must_serve,omitempty"`
	// Patience is how long the replicas may differ without progress, since a position may run ahead of the data.
	Patience time.Duration `json:"patience_ns"`
}

// compareReplicas reads written keys from every replica. It reads a key again for as long as the replicas disagree on
// it, or one of them fails although it must serve.
func (p *pool) compareReplicas(ctx context.Context, want ReplicaComparison) (run.ReplicaReadsData, error) {
	defer p.replicas.close()
	p.awaitEndOfContradiction(ctx)

	var lagging []string
	if want.WithoutPosition != nil {
		want.Logs, lagging = p.awaitLastCanary(ctx, want)
	}
	answers := replicaAnswers{
		ReplicaComparison: want,
		isSharded:         p.spec.Shards > 1,
		byNode:            map[string]readsByKey{},
		mayBeCached:       p.replicas.mayBeCached,
	}

	canaries := p.canaries.keys()
	keys := sampleEvenly(p.writtenKeys(), maxKeysPerReplica)
	keys = slices.Insert(keys, min(len(keys), minKeysPerReplica), sampleEvenly(canaries, maxCanaries)...)
	keys = moveToFront(keys, p.contradictedKeys())

	began := time.Now()
	progressAt, hasStalled := began, false
	for len(keys) > 0 && !hasStalled && time.Since(began) < maxPatienceFactor*want.Patience && ctx.Err() == nil {
		roundStart := time.Now()
		p.readRound(ctx, &answers, keys)
		unsettled := slices.DeleteFunc(slices.Clone(keys), answers.isSettled)
		if len(unsettled) < len(keys) {
			progressAt = time.Now()
		}

		keys, hasStalled = unsettled, roundStart.Sub(progressAt) >= want.Patience
		if len(keys) > 0 {
			clock.Sleep(ctx, replicaRetryPause)
		}
	}

	report := answers.describeDifferences(keys)
	report.InHistory = p.claimsFollowerReads()
	report.DifferingCanaries = answers.describeDifferences(canaries).DifferingKeys
	differsOnlyOnLoad := report.DifferingKeys > 0 && report.DifferingCanaries == 0 && len(canaries) > 0
	report.MayBeCached = differsOnlyOnLoad && p.loadReadsStaleFollowers()
	report.Waited = int64(time.Since(began))
	report.StillConverging = report.DifferingKeys > 0 && !hasStalled
	for _, r := range p.replicas.all {
		reads := run.ReplicaReads{
			Node:          r.node,
			HasNoPosition: slices.Contains(want.WithoutPosition, r.node),
			LacksWrites:   slices.Contains(lagging, r.node),
		}
		reads.ComparedKeys, reads.Error = answers.summarize(r.node, keys)
		report.Replicas = append(report.Replicas, reads)
	}
	return report, p.rec.Flush()
}

func (p *pool) loadReadsStaleFollowers() bool {
	load := p.spec.Load
	readsFollowers := load.Endpoints != "leader" && load.HasGets()
	return readsFollowers && p.spec.ReplicaReads.HasLeader && p.replicas.mayCache
}

// awaitLastCanary waits for the replicas without a position to catch up. It returns a [ReplicaComparison.Logs] of those
// that have, and the replicas that still lack the last canaries although another one has them.
func (p *pool) awaitLastCanary(ctx context.Context, want ReplicaComparison) (logs map[string]string, lagging []string) {
	canaries := p.canaries.lastInserts(closingCanaries)
	if len(canaries) == 0 {
		return nil, nil
	}

	reads := make([]*history.Op, len(p.replicas.all))
	var waits sync.WaitGroup
	for i, r := range p.replicas.all {
		if slices.Contains(want.WithoutPosition, r.node) && slices.Contains(want.MustServe, r.node) {
			waits.Go(func() {
				reads[i] = p.awaitEither(ctx, r.untimedClient, canaries[len(canaries)-1], canaries[0], want.Patience)
			})
		}
	}
	waits.Wait()

	logs = map[string]string{}
	for i, r := range p.replicas.all {
		if isAnswer(reads[i]) && reads[i].Result != nil {
			logs[r.node] = ""
		} else if isAnswer(reads[i]) {
			lagging = append(lagging, r.node)
		}
	}
	if len(logs) == 0 {
		return nil, nil
	}
	return logs, lagging
}

// awaitEither polls a replica until it returns a key. After patience, it reads another key once instead, because the
// replica may have cached that the first was absent.
func (p *pool) awaitEither(
	ctx context.Context, replica *untimedClient, key, otherKey string, patience time.Duration,
) (read *history.Op) {
	defer replica.hangUp()
	polling, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	hasKey := retryUntilOK(polling, func() bool {
		read = p.readReplica(ctx, replica, key)
		return read.Result != nil
	})
	if hasKey {
		return read
	}
	return p.readReplica(ctx, replica, otherKey)
}

// sampleEvenly returns up to limit keys, in an order in which any prefix is spread over all of them.
func sampleEvenly(keys []string, limit int) (sample []string) {
	const stride = 2_654_435_761 // a prime above any number of keys
	for i := range int64(min(len(keys), limit)) {
		sample = append(sample, keys[i*stride%int64(len(keys))])
	}
	return sample
}

// readRound reads keys from all members at once.
func (p *pool) readRound(ctx context.Context, answers *replicaAnswers, keys []string) {
	var round sync.WaitGroup
	defer round.Wait()

	for _, r := range p.replicas.all {
		if !r.isMember() {
			continue
		}
		if answers.byNode[r.node] == nil {
			answers.byNode[r.node] = readsByKey{}
		}
		reads := answers.byNode[r.node]

		_, isCompared := answers.Logs[r.node]
		r.to.KnownToServe = isCompared && slices.Contains(answers.MustServe, r.node)
		round.Go(func() { p.readFromReplica(ctx, r.untimedClient, reads, keys, isCompared) })
	}
}

// readFromReplica stores one replica's answers in reads. It reads the first keys and the canaries, which follow them,
// and further keys if the replica answers. The judge needs those to tell a lost write from a stale read.
func (p *pool) readFromReplica(
	ctx context.Context, replica *untimedClient, reads readsByKey, keys []string, isCompared bool,
) {
	defer replica.hangUp()
	began := time.Now()
	wantsCanaries := isCompared || p.claimsFollowerReads()
	wantsAll := isCompared

	for i, key := range keys {
		isWantedCanary := wantsCanaries && history.IsCanaryKey(key) && time.Since(began) < canaryRoundTime
		isRequired := i < minKeysPerReplica || isWantedCanary
		if !isRequired && (!wantsAll || time.Since(began) > replicaRoundTime) {
			return
		}

		reads[key] = p.readReplica(ctx, replica, key)
		wantsAll = wantsAll || isAnswer(reads[key])
		if !isAnswer(reads[key]) && time.Since(began) > replicaRoundTime {
			return
		}
	}
}

// readsByKey holds one replica's latest read of each key.
type readsByKey map[string]*history.Op

// replicaAnswers decides what the latest reads of all replicas show.
type replicaAnswers struct {
	ReplicaComparison
	isSharded bool
	byNode    map[string]readsByKey

	mayBeCached func(node string, read *history.Op) bool
}

func isAnswer(read *history.Op) bool { return read != nil && read.Outcome == history.OK }

func (a *replicaAnswers) isSettled(key string) bool {
	owesAnswer := func(node string) bool { return a.owesAnswer(node, key) }
	return a.describeDifference(key) == "" && !slices.ContainsFunc(a.MustServe, owesAnswer)
}

// owesAnswer reports whether a replica's failure to return a key leaves it unchecked. One answer is enough from a
// replica that may hold only some of the keys.
func (a *replicaAnswers) owesAnswer(node, key string) bool {
	reads := a.byNode[node]
	if reads[key] == nil || isAnswer(reads[key]) || !slices.Contains(a.MustServe, node) {
		return false
	}
	_, hasWholeLog := a.Logs[node]
	return (hasWholeLog && !a.isSharded) || !slices.ContainsFunc(slices.Collect(maps.Values(reads)), isAnswer)
}

// comparablePeers returns the other replicas whose answers for a key must equal that of node.
func (a *replicaAnswers) comparablePeers(node, key string) (peers []string) {
	log, hasCaughtUp := a.Logs[node]
	if !hasCaughtUp || !isAnswer(a.byNode[node][key]) {
		return nil
	}

	for peer, peerLog := range a.Logs {
		own, theirs := a.byNode[node][key], a.byNode[peer][key]
		if peer == node || peerLog != log || !isAnswer(theirs) {
			continue
		}

		mayDifferByCache := a.mayBeCached(node, own) || a.mayBeCached(peer, theirs)
		if !mayDifferByCache || describeResult(own) == describeResult(theirs) {
			peers = append(peers, peer)
		}
	}
	slices.Sort(peers)
	return peers
}

// describeDifference names two replicas that disagree on a key, or returns "". The one that fewer replicas agree with
// comes first.
func (a *replicaAnswers) describeDifference(key string) (difference string) {
	valueOn := func(node string) string { return describeResult(a.byNode[node][key]) }

	mostOthers := 0
	for _, node := range slices.Sorted(maps.Keys(a.Logs)) {
		agrees := func(peer string) bool { return valueOn(peer) == valueOn(node) }
		others := slices.DeleteFunc(a.comparablePeers(node, key), agrees)
		if len(others) <= mostOthers {
			continue
		}

		mostOthers = len(others)
		theirs := valueOn(others[0])
		others = slices.DeleteFunc(others, func(peer string) bool { return valueOn(peer) != theirs })
		difference = fmt.Sprintf("%s is %.60s on %s and %.60s on %s", key, valueOn(node), node, theirs,
			strings.Join(others, ", "))
		if len(others) > 1 {
			difference += "; the odd node is " + node
		}
	}
	return difference
}

func describeResult(read *history.Op) string {
	if read.Result == nil {
		return "absent"
	}
	return fmt.Sprintf("%q", *read.Result)
}

func (a *replicaAnswers) describeDifferences(unsettled []string) (report run.ReplicaReadsData) {
	for _, key := range unsettled {
		if difference := a.describeDifference(key); difference != "" {
			report.DifferingKeys++
			report.Example = cmp.Or(report.Example, difference)
		}
	}
	return report
}

// summarize returns on how many keys a replica was compared, and the error with which it still owes an answer.
func (a *replicaAnswers) summarize(node string, unsettled []string) (compared int, failure string) {
	for key := range a.byNode[node] {
		compared += min(len(a.comparablePeers(node, key)), 1)
	}
	if i := slices.IndexFunc(unsettled, func(key string) bool { return a.owesAnswer(node, key) }); i >= 0 {
		failure = a.byNode[node][unsettled[i]].Error
	}
	return compared, failure
}
