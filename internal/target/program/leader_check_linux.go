package program

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/internal/escape/secret"
)

// InfersLeader reports whether n's role comes from logs, from test writes or from a number, and so must be confirmed.
func InfersLeader(n *cluster.Node) bool {
	t := programOf(n)
	return t != nil && (t.spec.Leader.Log != "" || t.usesTestWrites.Load() || firstProgramOf(n).leaderNumbers.isOpen())
}

// DeclaresLeader reports whether the scenario says that n's replica set has a leader.
func DeclaresLeader(n *cluster.Node) bool {
	t := programOf(n)
	return t != nil && (t.spec.Leader.Asked() || t.spec.Leaders == cluster.OneLeader)
}

// ConfirmLeader tests whether the inferred leader of n's replica set can be trusted. The replicas must have formed a
// cluster, and must have had no fault. If it cannot, the error is an [UnknownLeaderError].
func ConfirmLeader(ctx context.Context, n *cluster.Node) error {
	switch t := programOf(n); {
	case !InfersLeader(n):
		return nil
	case t.spec.Leader.Log != "":
		return t.confirmLeaderLine(n)
	case t.spec.Leader.Asked():
		return t.confirmLeaderNumber(ctx, n)
	default:
		return t.confirmOneWriter(ctx, n)
	}
}

// confirmLeaderNumber waits until the numeric answers of n's replica set have one meaning.
func (t *Target) confirmLeaderNumber(ctx context.Context, n *cluster.Node) error {
	const electionTimeout = 15 * time.Second
	ctx, cancel := context.WithTimeout(ctx, electionTimeout)
	defer cancel()

	numbers := &firstProgramOf(n).leaderNumbers
	for tick := time.Tick(minWriteInterval); ctx.Err() == nil; <-tick {
		writers := NodesThatAcceptWrites(ctx, n.Peers())
		for _, peer := range n.Peers() {
			_, _ = peer.Target().Status(ctx, peer) // It records the answer.
		}
		if !numbers.isOpen() {
			return nil
		}

		// Until a node accepts writes, 0 may mean that none leads.
		if id, isCommon := numbers.commonID(len(n.Peers())); isCommon && (id > 0 || len(writers) > 0) {
			return numbers.decide(id, writers, t.spec, replicaInfos(n))
		}
	}

	return &UnknownLeaderError{
		Why:    "the numbers that target.leader gets name no leader that accepts writes",
		Remedy: "set target.leader.field to the node's role",
	}
}

// electionPhrase matches the usual words with which a node logs that it has won an election.
var electionPhrase = regexp.MustCompile(
	`(?i)\b(?:became|becomes?|becoming|entering|elected|is now|i am)(?: as| an?| the| new)* leader\b`)

// SuggestLeaderProbe returns the advice to set target.leader. It quotes the words for an election if only one of the
// nodes has logged them.
func SuggestLeaderProbe(nodes []*cluster.Node) string {
	authors := map[string]map[string]bool{} // by phrase
	for _, n := range nodes {
		scan := newLogScan(currentProcess(n))
		_ = scan.readNewLines(n.Dir(), func(line []byte, _ bool) { // The suggestion is optional.
			if phrase := string(electionPhrase.Find(line)); phrase != "" {
				if authors[phrase] == nil {
					authors[phrase] = map[string]bool{}
				}
				authors[phrase][n.Name()] = true
			}
		})
	}

	for _, phrase := range slices.Sorted(maps.Keys(authors)) {
		if len(authors[phrase]) == 1 {
			return fmt.Sprintf("add to target: leader: {log: %q}", secret.Mask(phrase))
		}
	}
	return "add to target a line such as " + LeaderExamples
}
