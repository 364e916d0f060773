package diagnose

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

// A syntheticRun describes a 30 s run of three nodes, with n1 as the leader and a fault from 10 s to 16 s.
type syntheticRun struct {
	// faultRates holds the growth per second of counters during the fault, keyed by "node source.name". Other counters
	// grow as in baselineRates.
	faultRates       map[string]float64
	secondFaultRates map[string]float64 // like faultRates, for a second fault that starts and ends 3 s later
	faultGauges      map[string]float64
	writeDelay       int64 // extra latency of writes during the fault, in ns
	readDelay        int64 // extra latency of reads during the fault, in ns
}

const (
	faultStart        = int64(10e9)
	faultEnd          = int64(16e9)
	runEnd            = int64(30e9)
	secondFaultOffset = int64(3e9)
)

// baselineRates holds the growth per second of each counter on every node outside the fault.
var baselineRates = map[string]float64{
	"cgroup.throttled_ns": 0, "cgroup.throttled": 0, "cgroup.memory_some_ns": 0, "cgroup.cpu_ns": 2e8,
	"sched.wait_ns": 5e7, "host.busy_ns": 8e8,
	"runtime.gc_pause_ns": 1e5, "runtime.gc_pause_count": 2, "runtime.gc_cpu_ns": 2e6,
	"device.fsync_ns": 1e8, "device.fsync_count": 200,
	"runtime.lock_apply_wait_ns": 1e4, "runtime.lock_apply_wait_count": 200, "runtime.lock_apply_hold_ns": 2e6,
	"runtime.lock_apply_hold_count": 200,
	"tcp.interface_sent_bytes":      3e5, "tcp.interface_received_bytes": 3e5,
	"tcp.client_received_bytes": 1e5, "tcp.peer_sent_bytes": 1e4, "tcp.peer_received_bytes": 1e5,
	"runtime.codec_encode_ns": 1e6, "runtime.codec_encode_count": 200, "runtime.codec_decode_ns": 1e6,
	"runtime.codec_decode_count": 200,
}

var baselineGauges = map[string]float64{"tcp.client_recv_queue_bytes": 0, "sched.stopped": 0, "link.to_n1_ns": 5e4, "link.to_n2_ns": 5e4, "link.to_n3_ns": 5e4}

func (sr syntheticRun) observations() *Observations {
	rng := rand.New(rand.NewPCG(1, 2))
	o := &Observations{nodes: map[string]nodeMetrics{}, end: runEnd}
	var packer opPacker
	for at := int64(0); at < runEnd; at += 2e6 {
		op := history.Op{Kind: history.Get, Outcome: history.OK, Due: at, Call: at, Return: at + 5e5 + int64(rng.ExpFloat64()*3e5)}
		now := (at >= faultStart && at < faultEnd) ||
			(sr.secondFaultRates != nil && at >= faultEnd && at < faultEnd+secondFaultOffset)
		if at%4e6 == 0 {
			op.Kind = history.Put
			op.Return += 1e6
			if now {
				op.Return += sr.writeDelay
			}
		} else if now {
			op.Return += sr.readDelay
		}
		o.ops = append(o.ops, packer.pack(&op))
	}
	for _, node := range []string{"n1", "n2", "n3", hostNode} {
		n := nodeMetrics{}
		o.nodes[node] = n
		for name, rate := range baselineRates {
			s := &series{isCounter: true}
			total := 0.0
			for at := int64(0); at <= runEnd; at += 1e8 {
				s.add(at, total)
				r := rate * (1 + 0.1*rng.Float64())
				if v, ok := sr.faultRates[node+" "+name]; ok && at >= faultStart && at < faultEnd {
					r = v
				}
				if v, ok := sr.secondFaultRates[node+" "+name]; ok && at >= faultStart+secondFaultOffset &&
					at < faultEnd+secondFaultOffset {
					r = v
				}
				// the leader sends more to its peers than it receives
				if node == "n1" && name == "tcp.peer_sent_bytes" {
					r *= 20
				}
				total += r / 10
			}
			n[name] = s
		}
		if node == hostNode {
			continue
		}
		for name, usual := range baselineGauges {
			if name == "link.to_"+node+"_ns" {
				continue
			}
			s := &series{}
			for at := int64(0); at <= runEnd; at += 1e8 {
				v := usual * (1 + 0.1*rng.Float64())
				if x, ok := sr.faultGauges[node+" "+name]; ok && at >= faultStart && at < faultEnd {
					v = x
				}
				s.add(at, v)
			}
			n[name] = s
		}
	}
	o.leaders = run.Leadership{{Node: "n1"}}
	return o
}

// limitTo restricts the observations to s, and returns o.
func (o *Observations) limitTo(s run.Span) *Observations {
	o.ops, o.start, o.end = o.opsDue(s), s.Start, s.End
	return o
}

var slowDiskRates = map[string]float64{"n1 device.fsync_ns": 8e8, "n1 device.fsync_count": 60}

// formatDiagnosis returns a diagnosis on one line: its overall result, followed by "cause@node role" for each suspect.
func formatDiagnosis(d run.Diagnosis) string {
	got := []string{string(d.Answer)}
	for _, s := range d.Suspects {
		got = append(got, s.Culprit+"@"+s.Node, s.Role)
	}
	return strings.Join(got, " ")
}

// The diagnosis must not name a cause just because the others were ruled out, and must not rule out locks if lock waits
// were not measured.
func TestSlowdownThatNoMetricShowsIsReportedAsUnexplained(t *testing.T) {
	d := syntheticRun{writeDelay: 20e6, readDelay: 20e6}.observations().diagnoseAndCheck(t, Options{BlackBox: true})
	if d.Answer != run.AnswerUnexplained || d.Bottleneck.Culprit != run.CulpritUnknown {
		t.Fatalf("%s; %s", d.Text, d.Bottleneck.Text)
	}
	if p := d.Accounts[0].Parts[0]; p.State != run.Unexplained || p.Share < 0.5 {
		t.Errorf("the largest part is %+v, want most of the time unexplained", p)
	}
	var out []string
	for _, r := range d.Slow[0].RuledOut {
		out = append(out, r.Culprit)
	}
	if slices.Contains(out, run.CulpritLocks) || !slices.Contains(out, run.CulpritDisk) {
		t.Errorf("ruled out %v, want the disk and not locks", out)
	}
}

// TestDiskIsBlamedOnlyIfStillSlowAfterCPUThrottlingEnds checks that a slow disk counts as an effect of throttling while
// the node is throttled, and as a cause of its own if it stays slow afterwards.
func TestDiskIsBlamedOnlyIfStillSlowAfterCPUThrottlingEnds(t *testing.T) {
	quota := map[string]float64{"n1 cgroup.throttled_ns": 8e8, "n1 cgroup.throttled": 4}
	disk := map[string]float64{"n1 device.fsync_ns": 8e8, "n1 device.fsync_count": 100}
	one := map[string]float64{}
	maps.Copy(one, quota)
	maps.Copy(one, disk)
	for _, tt := range []struct {
		world syntheticRun
		want  string
	}{
		{syntheticRun{faultRates: one, writeDelay: 60e6, readDelay: 60e6}, "named throttling@n1 leader"},
		{syntheticRun{faultRates: quota, secondFaultRates: disk, writeDelay: 60e6, readDelay: 60e6}, "named throttling@n1 leader disk@n1 leader"},
	} {
		if got := formatDiagnosis(tt.world.observations().diagnoseAndCheck(t, Options{})); got != tt.want {
			t.Errorf("%s, want %s", got, tt.want)
		}
	}
}

// The fault starts just after the run does.
func TestCauseIsFoundWithLessThanOneSecondOfBaseline(t *testing.T) {
	o := syntheticRun{faultRates: slowDiskRates, writeDelay: 60e6, readDelay: 60e6}.observations().limitTo(run.Span{Start: faultStart - 13e8, End: faultStart + 17e8})
	if d := o.diagnoseAndCheck(t, Options{}); d.Answer != run.AnswerSingleCause {
		t.Errorf("%s: %s, want the disk", d.Answer, d.Text)
	}
}

func TestDiagnoseIdentifiesCauseAndNodeForEachFaultKind(t *testing.T) {
	for _, tt := range []struct {
		name  string
		world syntheticRun
		want  string
	}{
		{"nothing", syntheticRun{}, "none"},
		{"a quota", syntheticRun{faultRates: map[string]float64{"n1 cgroup.throttled_ns": 6e8, "n1 cgroup.throttled": 10, "n1 sched.wait_ns": 2e9}, writeDelay: 15e6, readDelay: 12e6}, "named throttling@n1 leader"},
		{"other processes take the CPUs", syntheticRun{faultRates: map[string]float64{"n1 sched.wait_ns": 3e9, "host host.busy_ns": 2e9}, writeDelay: 15e6, readDelay: 5e6}, "named cpu@n1 leader"},
		{"a slow disk", syntheticRun{faultRates: map[string]float64{"n1 device.fsync_ns": 8e8, "n1 device.fsync_count": 60}, writeDelay: 20e6}, "named disk@n1 leader"},
		{"a follower's slow disk", syntheticRun{faultRates: map[string]float64{"n3 device.fsync_ns": 9e8, "n3 device.fsync_count": 45}}, "hidden disk@n3 follower"},
		{"a slow link", syntheticRun{faultGauges: map[string]float64{"n1 link.to_n2_ns": 8e6, "n1 link.to_n3_ns": 8e6}, writeDelay: 14e6, readDelay: 12e6}, "named network@n1 leader"},
		{"slow link to a follower that commits wait for", syntheticRun{faultGauges: map[string]float64{"n1 link.to_n2_ns": 2e7}, writeDelay: 21e6}, "named network@n2 follower"},
		{"slow link to a follower that commits do not wait for", syntheticRun{faultGauges: map[string]float64{"n1 link.to_n2_ns": 2e7}}, "hidden network@n2 follower"},
		{"a queue behind a saturated disk", syntheticRun{faultRates: map[string]float64{"n1 device.fsync_ns": 1e9, "n1 device.fsync_count": 80}, writeDelay: 600e6, readDelay: 600e6}, "named disk@n1 leader"},
		{"an fsync that hangs", syntheticRun{faultRates: map[string]float64{"n1 device.fsync_ns": 1e9, "n1 device.fsync_count": 0}, writeDelay: 900e6}, "named disk@n1 leader"},
		{"other traffic floods the link", syntheticRun{faultRates: map[string]float64{"n1 tcp.interface_sent_bytes": 4e8, "n2 tcp.interface_received_bytes": 2e8}, writeDelay: 20e6}, "named network@n1 leader"},
		{"a lock is held for long", syntheticRun{faultRates: map[string]float64{"n1 runtime.lock_apply_hold_ns": 6e8, "n1 runtime.lock_apply_hold_count": 100}, writeDelay: 11e6}, "named locks@n1 leader"},
		{"a codec", syntheticRun{faultRates: map[string]float64{"n1 runtime.codec_encode_ns": 4e8, "n1 sched.wait_ns": 3e8}, writeDelay: 9e6}, "named serialization@n1 leader"},
		{"garbage collection pauses", syntheticRun{faultRates: map[string]float64{"n1 runtime.gc_pause_ns": 2e8, "n1 runtime.gc_pause_count": 2}, writeDelay: 9e6, readDelay: 9e6}, "named gc@n1 leader"},
		{"a frozen node", syntheticRun{faultGauges: map[string]float64{"n1 sched.stopped": 1}, writeDelay: 90e6, readDelay: 90e6}, "named pause@n1 leader"},
		{"memory pressure", syntheticRun{faultRates: map[string]float64{"n1 cgroup.memory_some_ns": 3e8, "n1 sched.wait_ns": 3e8}, writeDelay: 6e6, readDelay: 4e6}, "named memory@n1 leader"},
		{"slow disk and lock contention together", syntheticRun{faultRates: map[string]float64{"n1 device.fsync_ns": 8e8, "n1 device.fsync_count": 80, "n1 runtime.lock_apply_hold_ns": 6e8, "n1 runtime.lock_apply_hold_count": 80}, writeDelay: 20e6}, "several disk@n1 leader locks@n1 leader"},
		{"lock contention while all nodes use more CPU", syntheticRun{faultRates: map[string]float64{"n1 runtime.lock_apply_hold_ns": 1.2e8, "n1 runtime.lock_apply_hold_count": 250, "n1 cgroup.cpu_ns": 7e8, "n2 cgroup.cpu_ns": 7e8, "n3 cgroup.cpu_ns": 7e8}, writeDelay: 12e5}, "named locks@n1 leader"},
		{"slowdown that no metric explains", syntheticRun{writeDelay: 20e6, readDelay: 20e6}, "unclear"},
	} {
		d := tt.world.observations().diagnoseAndCheck(t, Options{})
		for _, s := range d.Suspects {
			if off := s.Onset - faultStart; off < -5e8 || off > 5e8 {
				t.Errorf("%s: onset %.2f s, want 10 s", tt.name, float64(s.Onset)/1e9)
			}
		}
		if got := formatDiagnosis(d); got != tt.want {
			t.Errorf("%s: %s, want %s: %s", tt.name, got, tt.want, d.Text)
		}
		if len(d.Slow) > 1 || (tt.want != "none" && len(d.Slow) != 1) {
			t.Errorf("%s: %d slow times", tt.name, len(d.Slow))
		}
		if d.Answer == run.AnswerSingleCause && len(d.Slow[0].RuledOut) < 3 {
			t.Errorf("%s: only %v was ruled out", tt.name, d.Slow[0].RuledOut)
		}
	}
}

// A fault that affects all nodes is attributed to the host only if the host's own fsync probe is slow too.
func TestFaultOnAllNodesIsBlamedOnHostOnlyIfHostIsSlow(t *testing.T) {
	disks, mild, links := map[string]float64{}, map[string]float64{}, map[string]float64{}
	for _, n := range []string{"n1", "n2", "n3"} {
		disks[n+" device.fsync_ns"], disks[n+" device.fsync_count"] = 8e8, 60
		mild[n+" device.fsync_ns"] = 3.5e8
		for _, to := range []string{"n1", "n2", "n3"} {
			links[n+" link.to_"+to+"_ns"] = 8e6
		}
	}
	links["n1 link.to_n2_ns"], links["n2 link.to_n1_ns"] = 7.9e6, 7.9e6
	for _, tt := range []struct {
		name       string
		world      syntheticRun
		host       float64 // latency of the host's fsync probe during the fault, in ns
		want, text string
	}{
		{"all links are slow", syntheticRun{faultGauges: links, writeDelay: 16e6}, 3e5, "named network@n1 leader", ""},
		{"all disks and the host's disk are slightly slow", syntheticRun{faultRates: mild, writeDelay: 4e6, readDelay: 2e6}, 15e5, "named disk@n1 leader", "disk on the host"},
		{"all disks are slow but the host's disk is not", syntheticRun{faultRates: disks, writeDelay: 20e6}, 3e5, "named disk@n1 leader", "(leader): fsync"},
		{
			"all disks and the host's disk are slow",
			syntheticRun{faultRates: disks, writeDelay: 20e6},
			14e6, "named disk@n1 leader", "disk on the host",
		},
	} {
		o, probe := tt.world.observations(), &series{}
		for at := int64(0); at <= runEnd; at += 5e8 {
			probe.add(at, map[bool]float64{false: 3e5, true: tt.host}[at >= faultStart && at < faultEnd])
		}
		o.nodes[hostNode]["host.fsync_ns"] = probe
		if d := o.diagnoseAndCheck(t, Options{}); formatDiagnosis(d) != tt.want || !strings.Contains(d.Text, tt.text) {
			t.Errorf("%s: %s, want %s: %s", tt.name, formatDiagnosis(d), tt.want, d.Text)
		}
	}
}

// TestLeaderChangeNeitherCreatesNorHidesSlowdown checks that the extra work of a new leader neither counts as a
// slowdown nor hides one.
func TestLeaderChangeNeitherCreatesNorHidesSlowdown(t *testing.T) {
	const handover = faultStart - 2e9
	for want, w := range map[string]syntheticRun{
		"none":                 {},
		"named disk@n2 leader": {faultRates: map[string]float64{"n2 device.fsync_ns": 8e8, "n2 device.fsync_count": 60}, writeDelay: 20e6},
	} {
		o := w.observations().limitTo(run.Span{Start: 0, End: 2 * faultStart})
		o.leaders = run.Leadership{{Node: "n1"}, {At: handover, Node: "n2"}}
		for _, node := range []string{"n1", "n2", "n3"} {
			waited, calls, n := &series{isCounter: true}, &series{isCounter: true}, 0.0
			for at := int64(0); at <= runEnd; at += 1e8 {
				waited.add(at, n*1e6)
				calls.add(at, n)
				n += 25 * float64(btoi(node == o.leaderIn(run.Span{Start: at, End: at})))
			}
			o.nodes[node]["runtime.downstream_wait_ns"], o.nodes[node]["runtime.downstream_wait_count"] = waited, calls
		}
		if d := o.diagnoseAndCheck(t, Options{}); formatDiagnosis(d) != want {
			t.Errorf("%s, want %s: %s", formatDiagnosis(d), want, d.Text)
		}
	}
}

// The record of leadership takes precedence over traffic, and a single node has no role.
func TestNodeRolesAreTakenFromTheRecord(t *testing.T) {
	o := syntheticRun{faultRates: map[string]float64{"n2 device.fsync_ns": 8e8, "n2 device.fsync_count": 60}, writeDelay: 20e6}.observations()
	o.leaders = run.Leadership{{Node: "n1"}, {At: faultStart / 2, Node: "n2"}}
	if got := formatDiagnosis(o.diagnoseAndCheck(t, Options{})); got != "named disk@n2 leader" {
		t.Error(got)
	}
	o.leaders, o.nodes = nil, map[string]nodeMetrics{"n2": o.nodes["n2"]}
	if got := formatDiagnosis(o.diagnoseAndCheck(t, Options{})); got != "named disk@n2 " {
		t.Errorf("alone: %s", got)
	}
}

func TestPacketLossIsBlamedOnNodeCommonToLossyLinks(t *testing.T) {
	o := syntheticRun{writeDelay: 30e6, readDelay: 30e6}.observations()
	for _, to := range []string{"n2", "n3"} {
		sent, arrived := &series{isCounter: true}, &series{isCounter: true}
		for at := int64(0); at <= runEnd; at += 1e8 {
			sent.add(at, float64(at/1e8))
			arrived.add(at, float64(at/1e8-(min(max(at, faultStart), faultEnd)-faultStart)/5e8))
		}
		o.nodes["n1"]["link.to_"+to+"_sent"], o.nodes["n1"]["link.to_"+to+"_arrived"] = sent, arrived
	}
	if d := o.diagnoseAndCheck(t, Options{}); formatDiagnosis(d) != "named network@n1 leader" ||
		!strings.Contains(d.Text, "packet loss") {
		t.Error(d.Text)
	}
}

// The first seconds of the run must serve as the baseline.
func TestCauseIsFoundWhenSlowdownCoversMostOfRun(t *testing.T) {
	o := syntheticRun{faultRates: slowDiskRates, writeDelay: 20e6}.observations().limitTo(run.Span{Start: faultStart - 25e8, End: faultEnd})
	if got := formatDiagnosis(o.diagnoseAndCheck(t, Options{})); got != "named disk@n1 leader" {
		t.Error(got)
	}
}
