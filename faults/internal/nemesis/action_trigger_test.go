package nemesis

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A triggeringEnv is a fakeEnv with triggers and actions. It records when a blocked node is released.
type triggeringEnv struct {
	*fakeEnv
	armed      sync.Map      // maps a node's name to the fire function of its trigger
	actionTime time.Duration // how long each action takes
	causedBy   string        // id of an action that causes the event on n1 as soon as it starts
	record     func(what string)
}

func (e *triggeringEnv) PrepareTrigger(*plan.Trigger) error { return nil }
func (e *triggeringEnv) MissingFix(plan.Fix) error          { return nil }

func (e *triggeringEnv) Arm(
	_ context.Context, _ plan.Fault, node string, fire func(string),
) (fault.ArmedTrigger, error) {
	armed := &fakeArmedTrigger{env: e, node: node}
	e.armed.Store(node, func() {
		armed.fired = true
		fire("the event")
	})
	return armed, nil
}

// causeEvent fires the trigger that is armed on node, if there is one.
func (e *triggeringEnv) causeEvent(node string) {
	if fire, ok := e.armed.LoadAndDelete(node); ok {
		fire.(func())()
	}
}

func (e *triggeringEnv) ApplyFix(ctx context.Context, f plan.Fix, _ []string) (fault.VerifyFunc, error) {
	if cluster.IsStopped(ctx, "n1") {
		e.record("n1 is not queried")
	}
	if f.ID == e.causedBy {
		clock.Sleep(ctx, time.Millisecond)
		e.causeEvent("n1")
	}
	clock.Sleep(ctx, e.actionTime)
	return func(context.Context) (fault.Reading, fault.Answer, error) { return fault.AnswerYes(nil, "done") }, nil
}

type fakeArmedTrigger struct {
	env   *triggeringEnv
	node  string
	fired bool
}

func (a *fakeArmedTrigger) Similar(context.Context) []string { return []string{"another event"} }

func (a *fakeArmedTrigger) Release(context.Context) {
	a.env.armed.Delete(a.node)
	if a.fired {
		a.env.record("released " + a.node)
	}
}

func TestTriggeredActionStartsAtItsEvent(t *testing.T) {
	const ms = time.Millisecond
	defragment := func(id string, when plan.Trigger) plan.Action {
		when.Within = 5 * time.Second
		return plan.Action{ID: id, Kind: plan.StoreDefragment, On: when.On, For: time.Second, When: &when}
	}
	onFile := plan.Trigger{On: "n1", Op: "fsync"}
	snapshot := plan.Action{ID: "a1", Kind: plan.StoreSnapshot, On: "n1"}
	for _, tt := range []struct {
		name       string
		actions    []plan.Action
		faults     []plan.Fault
		actionTime time.Duration
		causedBy   string
		newLeader  string          // the node that takes over from n1 after 500ms
		eventsAt   []time.Duration // times at which the event occurs on the leader
		want       []string
	}{
		{
			name: "the node is blocked until the action ends", actions: []plan.Action{defragment("a1", onFile)},
			actionTime: 300 * ms, eventsAt: []time.Duration{time.Second},
			want: []string{
				"1s a1 trigger.fired", "1s a1 action.started n1", "1.3s released n1", "1.3s a1 action.ended n1",
			},
		},
		{
			name: "a slow action does not keep the node blocked", actions: []plan.Action{defragment("a1", onFile)},
			actionTime: 3 * time.Second, eventsAt: []time.Duration{time.Second},
			want: []string{"1s a1 trigger.fired", "1s a1 action.started n1", "2s released n1", "4s a1 action.ended n1"},
		},
		{
			name:       "a stopped process continues if the action needs it",
			actions:    []plan.Action{defragment("a1", plan.Trigger{On: "n1", Function: "f"})},
			actionTime: 300 * ms, eventsAt: []time.Duration{time.Second},
			want: []string{
				"1s a1 trigger.fired", "1s a1 action.started n1", "1.02s released n1", "1.3s a1 action.ended n1",
			},
		},
		{
			name:     "the node continues during a delay",
			actions:  []plan.Action{defragment("a1", plan.Trigger{On: "n1", Op: "fsync", Delay: 200 * ms})},
			eventsAt: []time.Duration{time.Second},
			want:     []string{"1s a1 trigger.fired", "1s released n1", "1.2s a1 action.started n1"},
		},
		{
			name: "a process stays stopped during an action on another node",
			actions: []plan.Action{{
				ID: "a1", Kind: plan.LeaderMove, On: "n2",
				When: &plan.Trigger{On: "n1", Function: "f", Within: time.Hour},
			}},
			actionTime: 300 * ms, eventsAt: []time.Duration{time.Second},
			want: []string{
				"1s a1 trigger.fired", "1s a1 action.started n2", "1s n1 is not queried", "1.3s released n1",
			},
		},
		{
			name: "no event", actions: []plan.Action{defragment("a1", onFile)},
			want: []string{"a1 trigger.expired"},
		},
		{
			name: "another action causes the event", actions: []plan.Action{snapshot, defragment("a2", onFile)},
			actionTime: 2 * time.Second, causedBy: "a1",
			want: []string{
				"0s a1 action.started n1", "1ms a2 trigger.fired", "1ms a2 action.started n1", "1.001s released n1",
			},
		},
		{
			name:       "after an action",
			actions:    []plan.Action{snapshot, defragment("a2", plan.Trigger{On: "n1", Log: "x", After: "a1"})},
			actionTime: 300 * ms, causedBy: "a1", eventsAt: []time.Duration{time.Second},
			want: []string{"0s a1 action.started n1", "301ms a1 action.ended n1", "1s a2 trigger.fired"},
		},
		{
			name:    "after a fault",
			actions: []plan.Action{defragment("a1", plan.Trigger{On: "n1", Log: "x", After: "f1"})},
			faults: []plan.Fault{
				{ID: "f1", Kind: "cpu.quota", On: "n3", Start: 2 * time.Second, End: 4 * time.Second},
			},
			eventsAt: []time.Duration{time.Second, 3 * time.Second},
			want:     []string{"3s a1 trigger.fired"},
		},
		{
			name:      "the role moves",
			actions:   []plan.Action{defragment("a1", plan.Trigger{On: "leader", Op: "fsync"})},
			newLeader: "n2", eventsAt: []time.Duration{1100 * ms},
			want: []string{"1.1s a1 trigger.fired", "1.1s a1 action.started n2"},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var mu sync.Mutex
				var got []string
				began := time.Now()
				env := &triggeringEnv{fakeEnv: newFakeEnv(), actionTime: tt.actionTime, causedBy: tt.causedBy}
				env.record = func(what string) {
					mu.Lock()
					defer mu.Unlock()
					// The run's clock starts from the real time, so a deadline is not exact on the fake clock.
					if !strings.HasSuffix(what, string(run.TriggerExpired)) {
						what = fmt.Sprint(time.Since(began), " ", what)
					}
					got = append(got, what)
				}
				leader := "n1"
				env.setLeader(leader, 1)
				n := New(t.Context(), env, clock.StartNow(), 1, func(e run.Event) {
					if e.Fix != "" {
						env.record(strings.Join(slices.Concat([]string{e.Fix, string(e.Type)}, e.Nodes), " "))
					}
				})
				if err := n.PrepareFixes(tt.actions); err != nil {
					t.Fatal(err)
				}
				if tt.newLeader != "" {
					leader = tt.newLeader
					time.AfterFunc(500*ms, func() { env.setLeader(leader, 2) })
				}
				for _, at := range tt.eventsAt {
					time.AfterFunc(at, func() { env.causeEvent(leader) })
				}
				var playing sync.WaitGroup
				playing.Go(func() { n.PlayActions(t.Context(), tt.actions, nil) })
				if err := n.Play(t.Context(), tt.faults); err != nil {
					t.Error(err)
				}
				playing.Wait()
				if diff := cmp.Diff(tt.want, got[:min(len(got), len(tt.want))]); diff != "" {
					t.Errorf("the first events (-want +got):\n%s", diff)
				}
			})
		})
	}
}
