package workload

import (
	"bytes"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/history"
)

// answerFirstGets returns a store that gives one reply to the first n gets of a key.
func answerFirstGets(key string, n int, reply history.Reply) *store {
	return &store{intercept: func(_ int, req history.Request) (history.Reply, bool) {
		if req.Kind != history.Get || req.Key != key {
			return history.Reply{}, false
		}
		n--
		return reply, n >= 0
	}}
}

func TestReadsBeforeTheLoadReportWrongAnswers(t *testing.T) {
	load := putLoad(10, 1, true)
	absent := history.Reply{Outcome: history.OK}
	for _, tt := range []struct {
		name  string
		store *store
		want  int
	}{
		{"correct", &store{}, 0},
		{"the test write is missing", answerFirstGets(keyName(2*load.Keys), 1, absent), 1},
		// The first get of the canary precedes its write.
		{"the test canary appears late", answerFirstGets(canaryKey(testCanary), 3, absent), 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			spec := Spec{Load: load, Endpoints: []Endpoint{{Node: "n1"}}}
			p, err := newPool(t.Context(), spec, tt.store, history.NewRecorder(io.Discard))
			if err != nil {
				t.Fatal(err)
			}
			defer p.close()

			first, err := p.sendFirstWrite(t.Context(), time.Minute)
			if err != nil || len(first.StaleReads) != tt.want {
				t.Errorf("%s: %+v, %v; want %d stale reads", tt.name, first, err, tt.want)
			}
		})
	}
}

func TestFinalReadsRecordTheSuspectAnswerOfAFollower(t *testing.T) {
	for isLinearizable, want := range map[bool]string{false: history.Unchecked, true: history.Final} {
		synctest.Test(t, func(t *testing.T) {
			var spool bytes.Buffer
			s := answerFirstGets("k1", 1, history.Reply{Outcome: history.Fail, Err: history.ErrUnconfirmedAbsence})
			spec := Spec{
				Load:         putLoad(10, 1, true),
				Endpoints:    []Endpoint{{Node: "n1"}, {Node: "n2"}},
				Audit:        AuditSpec{Replicated: true},
				ReplicaReads: &ReplicaReadSpec{IsLinearizable: isLinearizable},
			}
			p, err := newPool(t.Context(), spec, s, history.NewRecorder(&spool))
			if err != nil {
				t.Fatal(err)
			}
			defer p.close()
			if _, err := p.finalReads(t.Context(), s, []string{"k1"}, time.Minute, nil); err != nil {
				t.Fatal(err)
			}

			var phases []string
			for op, err := range history.ReadSpool(bytes.NewReader(spool.Bytes()), int64(spool.Len())) {
				if err != nil {
					t.Fatal(err)
				}
				phases = append(phases, op.Phase)
			}
			if !slices.Equal(phases, []string{want, history.Final}) {
				t.Errorf("linearizable replicas %t: the reads have the phases %q", isLinearizable, phases)
			}
		})
	}
}
