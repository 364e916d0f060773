package workload

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A twoReplicas store has the leader n1 and the follower n2.
type twoReplicas struct {
	values   sync.Map
	clock    clock.Clock
	follower followerBehaviour
}

// A followerBehaviour says whether the follower has a key at a time, and whether it answers at all.
type followerBehaviour func(now time.Duration, key int) (hasKey, answers bool)

type twoReplicasClient struct {
	*twoReplicas
	isFollower bool
}

func (s *twoReplicas) Dial(_ context.Context, to Cluster) (Client, error) {
	return twoReplicasClient{s, to.Routing == "n2"}, nil
}

func (twoReplicasClient) Close() error { return nil }

func (c twoReplicasClient) Do(_ context.Context, req history.Request) history.Reply {
	time.Sleep(time.Millisecond)
	reply := history.Reply{Outcome: history.OK, Node: "n1"}
	if req.Kind == history.Put {
		c.values.Store(req.Key, &req.Value)
		return reply
	}

	value, _ := c.values.Load(req.Key)
	reply.Found, _ = value.(*string)
	if !c.isFollower {
		return reply
	}

	reply.Node = "n2"
	if hasKey, answers := c.follower(c.clock.Now(), keyNumber(req.Key)); !answers {
		reply.Outcome = history.Fail
	} else if !hasKey {
		reply.Found = nil
	}
	return reply
}

// readTwoReplicas writes 50 keys for 4 s, and compares the replicas. It also returns the follower's reads in the
// history.
func readTwoReplicas(
	t *testing.T, follower followerBehaviour, inHistory bool, logOfFollower string,
) (report run.ReplicaReadsData, reads []history.Op) {
	t.Helper()
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}

	spec := Spec{ClockZero: clock.MonotonicNow() + int64(time.Hour), Load: writeOnlyLoad, Rate: 100, End: 4 * time.Second}
	spec.Load.Keys, spec.Load.Mix = 50, []plan.Share{{Kind: "put", P: 1}}
	spec.Endpoints = []Endpoint{{Node: "n1"}, {Node: "n2"}}
	spec.ReplicaReads = &ReplicaReadSpec{Route: Route{Endpoints: spec.Endpoints}, IsLinearizable: inHistory}

	var spool bytes.Buffer
	s := &twoReplicas{follower: follower}
	p, err := newPool(t.Context(), spec, s, history.NewRecorder(&spool))
	must(err)
	defer p.close()
	s.clock = p.clock

	want := ReplicaComparison{Logs: map[string]string{"n1": "", "n2": logOfFollower}, Patience: 5 * time.Second}
	want.MustServe = p.openReplicaReaders(t.Context())
	time.Sleep(time.Until(p.clock.Time(0)))
	_, err = p.run(t.Context(), sleepUntil, nil)
	must(err)
	report, err = p.compareReplicas(t.Context(), want)
	must(err)

	for op, err := range history.ReadSpool(bytes.NewReader(spool.Bytes()), int64(spool.Len())) {
		must(err)
		if op.Node == "n2" {
			reads = append(reads, op)
		}
	}
	return report, reads
}

func TestEachReplicaIsReadDuringAndAfterTheLoad(t *testing.T) {
	correct := func(time.Duration, int) (bool, bool) { return true, true }
	lacksOne := func(now time.Duration, key int) (bool, bool) { return key != 7 || now < 4*time.Second, true }
	late := func(now time.Duration, _ int) (bool, bool) { return now > 8*time.Second, true }
	crawls := func(now time.Duration, key int) (bool, bool) { return now > time.Duration(key+5)*time.Second, true }
	refuses := func(time.Duration, int) (bool, bool) { return false, false }
	failsOne := func(now time.Duration, key int) (bool, bool) { return true, key != 7 || now < 4*time.Second }

	for _, tt := range []struct {
		name      string
		follower  followerBehaviour
		inHistory bool
		log       string
		want      string
	}{
		{"correct", correct, false, "", "4/4 found, 0/50 differ, unchecked"},
		{"promised", correct, true, "", "4/4 found, 0/50 differ, checked"},
		{"lacks a key", lacksOne, false, "", "4/4 found, 1/50 differ, unchecked"},
		{"follows another log", lacksOne, false, "other", "4/4 found, 0/0 differ, unchecked"},
		{"position ahead of the data", late, false, "", "0/4 found, 0/46 differ, unchecked"}, // 4 may be cached
		{"still converging", crawls, false, "", "0/4 found, some/46 differ, unchecked"},
		{"serves no reads", refuses, true, "", "0/4 found, 0/0 differ, unchecked"},
		{"fails one key", failsOne, false, "", "4/4 found, 0/49 differ, unchecked, unread"},
	} {
		synctest.Test(t, func(t *testing.T) {
			report, reads := readTwoReplicas(t, tt.follower, tt.inHistory, tt.log)
			n2, differing := report.Replicas[1], fmt.Sprint(report.DifferingKeys)
			if report.StillConverging {
				differing = "some"
			}

			isAfterLoad := func(op history.Op) bool { return op.Call > int64(3900*time.Millisecond) }
			duringLoad := slices.DeleteFunc(reads, isAfterLoad)
			found := slices.DeleteFunc(slices.Clone(duringLoad), func(op history.Op) bool { return op.Result == nil })
			phases := map[string]string{history.Background: "checked", history.Unchecked: "unchecked"}
			phase := phases[duringLoad[0].Phase]

			got := fmt.Sprintf("%d/%d found, %s/%d differ, %s",
				len(found), len(duringLoad), differing, n2.ComparedKeys, phase)
			if n2.Error != "" {
				got += ", unread"
			}
			if got != tt.want {
				t.Errorf("%s: %s, want %s: %+v", tt.name, got, tt.want, report)
			}
		})
	}
}

func TestNoticeMakesARoundDueUnlessRequestsAreFaulted(t *testing.T) {
	l := &load{pool: &pool{audit: new(lossAudit)}}
	l.pacer = l.newPacer()
	l.replicas.due = make(chan struct{}, 10)
	l.replicas.interval = time.Hour

	for _, step := range []struct {
		name   string
		notice *AuditNotice
		kind   history.Kind
		rounds int
	}{
		{"not swapped", nil, history.CAS, 0},
		{"first", nil, history.Put, 1},
		{"not due", nil, history.Put, 1},
		{"paused", &AuditNotice{RequestFault: true}, history.Put, 1},
		{"healed", &AuditNotice{}, history.Put, 2},
	} {
		if step.notice != nil {
			l.handleNotice(*step.notice)
		}
		l.noteOutcome(&history.Op{Kind: step.kind, Outcome: history.OK})
		if len(l.replicas.due) != step.rounds {
			t.Errorf("%s: %d rounds, want %d", step.name, len(l.replicas.due), step.rounds)
		}
	}
}
