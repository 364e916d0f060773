package session

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/testbed"
)

func TestCrashesAndFailoversTriggerChecksForLostWrites(t *testing.T) {
	for _, tt := range []struct {
		name            string
		replicated, led bool
		before, event   run.EventType
		want            bool
	}{
		{"node exits", false, false, run.Note, run.NodeExited, true},
		{"the only node is ready again", false, false, run.NodeExited, run.NodeReady, false},
		{"a replica is ready again", true, true, run.NodeExited, run.NodeReady, true},
		{"failover", true, true, run.Note, run.LeaderChanged, true},
		{"heal without a failover", true, true, run.Note, run.FaultHealed, false},
		{"heal after a failover", true, true, run.LeaderChanged, run.FaultHealed, true},
		{"heal without a leader probe", true, false, run.Note, run.FaultHealed, true},
	} {
		w := lossDetector{replicated: tt.replicated, hasLeader: tt.led, activeDisruptions: map[string]disruption{"f1": {}}}
		w.noticeFor(run.Event{Type: tt.before, Node: "n1"}, tt.before == run.LeaderChanged)
		n, _ := w.noticeFor(run.Event{Type: tt.event, Node: "n1", Fault: "f1"}, tt.event == run.LeaderChanged)
		if n.Loss != tt.want {
			t.Errorf("%s: loss %t, want %t", tt.name, n.Loss, tt.want)
		}
	}
}

func TestLeaderThatOnlyMissedAProbeCausesNoAudit(t *testing.T) {
	var leaders run.LeaderTracker
	detector := lossDetector{replicated: true, hasLeader: true, activeDisruptions: map[string]disruption{"f1": {}}}
	leads := func(node string, term uint64) run.Event {
		return run.Event{Type: run.LeaderChanged, Node: node, Data: run.Pack(run.LeaderData{Term: term})}
	}
	leaders.IsFailover(leads("n1", 2))

	var got []bool
	for _, e := range []run.Event{leads("", 0), leads("n1", 2), {Type: run.FaultHealed, Fault: "f1"}, leads("n1", 3)} {
		notice, _ := detector.noticeFor(e, leaders.IsFailover(e))
		got = append(got, notice.Loss)
	}
	if !slices.Equal(got, []bool{false, false, false, true}) {
		t.Errorf("audits %v, want one only for the new term", got)
	}
}

func TestNoticeNamesTheImpairedNodesAndOutages(t *testing.T) {
	detector := lossDetector{replicated: true, hasLeader: true, activeDisruptions: map[string]disruption{}}
	for _, step := range []struct {
		event      run.EventType
		kind, site string
		want       string // the impaired nodes, whether there is an outage, and the nodes that were just hit
	}{
		{run.FaultFired, "gc.pause", "n1", "[n1] false []"},
		{run.FaultChanged, "gc.pause", "n2", "[n1 n2] false []"},
		{run.FaultHealed, "gc.pause", "n2", "[] false []"},
		{run.FaultFired, "net.partition", "n3>n1", "[n1 n3] true [n1 n3]"},
		{run.FaultHealed, "net.partition", "n3>n1", "[] false []"},
		{run.FaultFired, "process.kill", "n1", "[] true []"},
	} {
		event := run.Event{Type: step.event, Fault: step.kind, Kind: step.kind, Nodes: []string{step.site}}
		notice, _ := detector.noticeFor(event, false)
		if got := fmt.Sprint(notice.Impaired, notice.ReplicaOutage, notice.Hit); got != step.want {
			t.Errorf("%s of %s: %s, want %s", step.event, step.kind, got, step.want)
		}
	}
}

func TestNoticeSaysWhatTheUntimedRequestsMustLeaveAlone(t *testing.T) {
	detector := lossDetector{replicated: true, hasLeader: true, activeDisruptions: map[string]disruption{}}
	for _, step := range []struct {
		event run.EventType
		kind  string
		bit   run.Bit
		want  string // the unread nodes, the severed ones, whether one is starved, and whether a handover begins
	}{
		{run.FaultFired, "code.delay", "", "[n2] [] false false"},
		{run.FaultMeasured, "code.delay", run.EffectAbsent, "[] [] false false"}, // no notice
		{run.FaultFired, "net.delay", "", "[n2] [] false false"},
		{run.FaultMeasured, "code.delay", run.EffectVerified, "[] [] false false"},
		{run.ActionStarted, plan.LeaderMove, "", "[] [] false true"},
		{run.FaultFired, "cpu.quota", "", "[] [] true false"},
		{run.FaultFired, "process.pause", "", "[] [n2] true false"},
	} {
		event := run.Event{Type: step.event, Fault: step.kind, Kind: step.kind, Bit: step.bit, Nodes: []string{"n2"}}
		notice, _ := detector.noticeFor(event, false)
		if got := fmt.Sprint(notice.Unread, notice.Severed, notice.Starved, notice.Handover); got != step.want {
			t.Errorf("%s of %s: %s, want %s", step.event, step.kind, got, step.want)
		}
	}
}

// An endRecordingLoad is a fake [loadSource] that records the end time that it was last given.
type endRecordingLoad struct {
	loadSource
	end time.Duration
}

func (l *endRecordingLoad) EndAt(_ context.Context, end time.Duration) error {
	l.end = end
	return nil
}

// The recovery phase must start when the last fault is healed, and keep its planned length.
func TestRecoveryPhaseWaitsForTheLastFaultToHeal(t *testing.T) {
	const planned, length = time.Minute, 4 * time.Second
	for late, want := range map[time.Duration]time.Duration{healTolerance / 2: planned, 2 * length: planned + 2*length} {
		synctest.Test(t, func(t *testing.T) {
			recovery := plan.Phase{Name: "recovery", Start: planned, End: planned + length}
			p := &plan.Plan{Faults: []plan.Fault{{ID: "f1", End: planned}}, Phases: []plan.Phase{recovery}}
			events, err := testbed.NewEventLog(filepath.Join(t.TempDir(), "events"), nil)
			if err != nil {
				t.Fatal(err)
			}
			defer events.Close()
			c, load := clock.StartNow(), &endRecordingLoad{}
			s := &session{
				Options: Options{Plan: p}, actualPlan: p, timeline: clock.NewTimeline(c),
				healTracker: newHealTracker(p),
				load:        load, events: events,
			}
			time.AfterFunc(time.Until(c.Time(planned+late)), func() {
				s.healTracker.onEvent(run.Event{Type: run.FaultHealed, Fault: "f1", T: int64(planned + late)})
			})
			if start, err := s.awaitPhase(t.Context(), recovery); err != nil || start != want ||
				load.end != want+length {
				t.Errorf("healed %v late: recovery from %v to %v, %v; want from %v", late, start, load.end, err, want)
			}
		})
	}
}
