package diagnose

import (
	"math"
	"testing"

	"brownout/internal/analysis/trace"
	"brownout/internal/run"
)

// TestStagesCountForWhatMadeThemLonger: a stage that waits for a link or a disk is theirs as far as they got slower.
// For the rest the node was late.
func TestStagesCountForWhatMadeThemLonger(t *testing.T) {
	quick := world{}
	slowLink := world{gauge: map[string]float64{"client link.to_n1_ns": 5e6}}
	slowDisk := world{grow: map[string]float64{"n1 device.fsync_ns": 8e8, "n1 device.fsync_count": 160}} // 5 ms each, else 0.5
	for _, tt := range []struct {
		name  string
		world world
		stage trace.NodeGrowth
		of    suspect
		want  float64
	}{
		{"a quota, and packets are as quick as ever", quick, trace.NodeGrowth{Stage: "network from the client", Node: "n1", NS: 5e6}, suspect{culprit: run.CulpritThrottling, node: "n1"}, 1},
		{"a quota, and the link is slow", slowLink, trace.NodeGrowth{Stage: "network from the client", Node: "n1", NS: 5e6}, suspect{culprit: run.CulpritThrottling, node: "n1"}, 0},
		{"the link itself", slowLink, trace.NodeGrowth{Stage: "network from the client", Node: "n1", NS: 5e6}, suspect{culprit: run.CulpritNetwork, node: "n1"}, 1},
		{"a pause, and the disk is as quick as ever", quick, trace.NodeGrowth{Stage: "leader's log: fsync", Node: "n1", NS: 5e6}, suspect{culprit: run.CulpritPause, node: "n1"}, 1},
		{"a pause, and the disk is slow", slowDisk, trace.NodeGrowth{Stage: "leader's log: fsync", Node: "n1", NS: 5e6}, suspect{culprit: run.CulpritPause, node: "n1"}, 0},
		{"a pause of another node", quick, trace.NodeGrowth{Stage: "leader's log: fsync", Node: "n1", NS: 5e6}, suspect{culprit: run.CulpritPause, node: "n2"}, 0},
		{"what a leader was kept from sending", quick, trace.NodeGrowth{Stage: "follower: write", Node: "n2", NS: 5e6}, suspect{culprit: run.CulpritThrottling, node: "n1"}, 1},
		{"a lock has nothing to do with it", quick, trace.NodeGrowth{Stage: "leader's log: fsync", Node: "n1", NS: 5e6}, suspect{culprit: run.CulpritLocks, node: "n1"}, 0},
	} {
		o := tt.world.observed()
		line := &series{}
		for at := int64(0); at <= over; at += 1e8 {
			v := 5e4
			if x, ok := tt.world.gauge["client link.to_n1_ns"]; ok && at >= happens && at < ends {
				v = x
			}
			line.add(at, v)
		}
		o.nodes["client"] = numbers{"link.to_n1_ns": line}
		o.calm = o.baselineDelays()
		st := o.contrast(span{2e9, 9e9}, span{happens, ends}).late(tt.stage)
		g := growth{stages: []stageGrowth{st}, own: tt.stage.NS}
		if got := g.shares([]*suspect{&tt.of})[0]; math.Abs(got-tt.want) > 0.05 {
			t.Errorf("%s: %.2f of the stage, want %.0f", tt.name, got, tt.want)
		}
	}
}

// TestSharesAreWhatClientsLostToEachAlone: one is at work from 10 s on, another from 12 s.
func TestSharesAreWhatClientsLostToEachAlone(t *testing.T) {
	a, b := &suspect{culprit: run.CulpritCPU, node: "n1", span: span{10e9, 15e9}}, &suspect{culprit: run.CulpritDisk, node: "n1", span: span{12e9, 17e9}}
	whole := &suspect{culprit: run.CulpritDisk, node: "n1", span: span{10e9, 15e9}}
	for _, tt := range []struct {
		name   string
		of     []*suspect
		lostA  int64
		lostB  int64
		shares []float64 // nil: it cannot be told
	}{
		{"one is a third of the other", []*suspect{a, b}, 2e6, 6e6, []float64{0.25, 0.75}},
		{"one is felt", []*suspect{a, b}, 8e6, 0, []float64{1, 0}},
		{"one was never alone", []*suspect{{culprit: run.CulpritCPU, node: "n1", span: span{10e9, 17e9}}, b}, 2e6, 6e6, []float64{0.25, 0.75}},
		{"both at the same time", []*suspect{a, whole}, 2e6, 6e6, nil},
		{"a single one", []*suspect{a}, 2e6, 0, nil},
	} {
		o := world{}.observed()
		for i := range o.ops {
			op := &o.ops[i]
			if !op.is(isWrite) {
				continue
			}
			if tt.of[0].from <= op.due && op.due < tt.of[0].to {
				op.bits += tt.lostA << flagBits
			}
			if b.from <= op.due && op.due < b.to {
				op.bits += tt.lostB << flagBits
			}
		}
		got := o.apart(&group{span: span{10e9, 17e9}, left: tt.of}, []span{{2e9, 9e9}, {19e9, 29e9}})
		if len(got) != len(tt.shares) {
			t.Errorf("%s: %v, want %v", tt.name, got, tt.shares)
			continue
		}
		for i := range got {
			if math.Abs(got[i]-tt.shares[i]) > 0.05 {
				t.Errorf("%s: %.2f, want %.2f", tt.name, got, tt.shares)
				break
			}
		}
	}
}
