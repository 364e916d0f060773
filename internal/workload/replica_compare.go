package workload

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"brownout/internal/history"
	"brownout/internal/run"
)

// Limits of the reads that go to each replica after the load.
const (
	// A round reads at least minKeysPerReplica keys. It reads more only to compare them, for up to replicaRoundTime.
	minKeysPerReplica = 20
	maxKeysPerReplica = 2000
	replicaRoundTime  = 3 * time.Second

	replicaRetryPause = 100 * time.Millisecond
	// maxPatienceFactor is how many times [ReplicaComparison.Patience] the replicas get while they keep converging.
	maxPatienceFactor = 4
)

// A ReplicaComparison says what the replicas must show after the load.
type ReplicaComparison struct {
	// Logs names the log of each replica that has caught up. Replicas of the same log must hold the same data.
	Logs map[string]string `json:"logs,omitempty"`
	// MustServe lists the replicas that served reads before the load.
	MustServe []string `json:"must_serve,omitempty"`
	// Patience is how long the replicas may differ without progress, since a position may run ahead of the data.
	Patience time.Duration `json:"patience_ns"`
}

// compareReplicas reads written keys from every replica. It reads a key again for as long as the replicas disagree on
// it, or one of them fails although it must serve.
func (p *pool) compareReplicas(ctx context.Context, want ReplicaComparison) (run.ReplicaReadsData, error) {
	defer p.replicas.close()
	answers := replicaAnswers{ReplicaComparison: want, isSharded: p.spec.Shards > 1, byNode: map[string]readsByKey{}}
	keys := sampleEvenly(p.writtenKeys(), maxKeysPerReplica)

	// A load that reads from all nodes may not have reached each since the last fault.
	readsEverywhere := p.spec.Load.IsSpread() && p.spec.Replicas == nil && !p.audit.AwaitConvergence &&
		len(p.spec.Endpoints) == len(p.replicas.all) && slices.Contains(p.spec.Load.Kinds(), string(history.Get))
	inHistory := p.spec.ReplicaReads.InHistory || readsEverywhere

	began := time.Now()
	progressAt, hasStalled := began, false
	for len(keys) > 0 && !hasStalled && time.Since(began) < maxPatienceFactor*want.Patience && ctx.Err() == nil {
		roundStart := time.Now()
		p.readRound(ctx, &answers, keys, inHistory)
		unsettled := slices.DeleteFunc(slices.Clone(keys), answers.isSettled)
		if len(unsettled) < len(keys) {
			progressAt = time.Now()
		}

		keys, hasStalled = unsettled, roundStart.Sub(progressAt) >= want.Patience
		if len(keys) > 0 {
			sleepFor(ctx, replicaRetryPause)
		}
	}

	report := answers.describeDifferences(keys)
	report.InHistory = p.spec.ReplicaReads.InHistory
	report.Waited = int64(time.Since(began))
	report.StillConverging = report.DifferingKeys > 0 && !hasStalled
	for _, r := range p.replicas.all {
		r.counts.ComparedKeys, r.counts.Error = answers.summarize(r.node, keys)
		report.Replicas = append(report.Replicas, r.counts)
	}
	return report, p.rec.Flush()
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
func (p *pool) readRound(ctx context.Context, answers *replicaAnswers, keys []string, inHistory bool) {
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
		round.Go(func() {
			defer r.hangUp()
			began := time.Now()
			for i, key := range keys {
				isNews := reads[key] == nil || reads[key].Outcome != history.OK
				reads[key] = p.readReplica(ctx, r, key, inHistory && isNews && i < minKeysPerReplica)

				isLate, hasEnough := time.Since(began) > replicaRoundTime, i+1 >= minKeysPerReplica
				if (hasEnough && (isLate || !isCompared)) || (isLate && reads[key].Outcome != history.OK) {
					return
				}
			}
		})
	}
}

// readsByKey holds one replica's latest read of each key.
type readsByKey map[string]*history.Op

// replicaAnswers decides what the latest reads of all replicas show.
type replicaAnswers struct {
	ReplicaComparison
	isSharded bool
	byNode    map[string]readsByKey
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
		if peer != node && peerLog == log && isAnswer(a.byNode[peer][key]) {
			peers = append(peers, peer)
		}
	}
	slices.Sort(peers)
	return peers
}

// describeDifference names two replicas that disagree on a key, or returns "".
func (a *replicaAnswers) describeDifference(key string) string {
	valueOn := func(node string) string {
		if value := a.byNode[node][key].Result; value != nil {
			return fmt.Sprintf("%q", *value)
		}
		return "absent"
	}

	for _, node := range slices.Sorted(maps.Keys(a.Logs)) {
		for _, peer := range a.comparablePeers(node, key) {
			if valueOn(node) != valueOn(peer) {
				return fmt.Sprintf("%s is %.60s on %s and %.60s on %s", key, valueOn(node), node, valueOn(peer), peer)
			}
		}
	}
	return ""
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
