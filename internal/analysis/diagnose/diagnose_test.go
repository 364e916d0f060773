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
type world struct {
	// counter growth per second during the fault, by "node source.name"; other counters follow usualRates
	grow  map[string]float64
	then  map[string]float64 // like faultRates, for a second fault that starts and ends 3 s later
	gauge map[string]float64
	slow  int64 // extra latency of writes during the fault, in ns
	reads int64 // extra latency of reads during the fault, in ns
}

const (
	happens = int64(10e9)
	ends    = int64(16e9)
	over    = int64(30e9)
	later   = int64(3e9)
)

// usualRates holds the growth per second of each counter on every node outside the fault.
var usualRates = map[string]float64{
	"cgroup.throttled_ns": 0, "cgroup.throttled": 0, "cgroup.memory_some_ns": 0, "cgroup.cpu_ns": 2e8, "sched.wait_ns": 5e7, "host.busy_ns": 8e8,
	"runtime.gc_pause_ns": 1e5, "runtime.gc_pause_count": 2, "runtime.gc_cpu_ns": 2e6,
	"device.fsync_ns": 1e8, "device.fsync_count": 200,
	"runtime.lock_apply_wait_ns": 1e4, "runtime.lock_apply_wait_count": 200, "runtime.lock_apply_hold_ns": 2e6, "runtime.lock_apply_hold_count": 200,
	"tcp.interface_sent_bytes": 3e5, "tcp.interface_received_bytes": 3e5,
	"tcp.client_received_bytes": 1e5, "tcp.peer_sent_bytes": 1e4, "tcp.peer_received_bytes": 1e5,
	"runtime.codec_encode_ns": 1e6, "runtime.codec_encode_count": 200, "runtime.codec_decode_ns": 1e6, "runtime.codec_decode_count": 200,
}

var usualGauges = map[string]float64{"tcp.client_recv_queue_bytes": 0, "sched.stopped": 0, "link.to_n1_ns": 5e4, "link.to_n2_ns": 5e4, "link.to_n3_ns": 5e4}

func (w world) observed() *Observed {
	rng := rand.New(rand.NewPCG(1, 2))
	o := &Observed{nodes: map[string]numbers{}, end: over}
	var packer opPacker
	for at := int64(0); at < over; at += 2e6 {
		op := history.Op{Kind: history.Get, Outcome: history.OK, Due: at, Call: at, Return: at + 5e5 + int64(rng.ExpFloat64()*3e5)}
		now := at >= happens && at < ends || w.then != nil && at >= ends && at < ends+later
		if at%4e6 == 0 {
			op.Kind = history.Put
			op.Return += 1e6
			if now {
				op.Return += w.slow
			}
		} else if now {
			op.Return += w.reads
		}
		o.ops = append(o.ops, packer.pack(&op))
	}
	for _, node := range []string{"n1", "n2", "n3", host} {
		n := numbers{}
		o.nodes[node] = n
		for name, rate := range usualRates {
			s := &series{counter: true}
			total := 0.0
			for at := int64(0); at <= over; at += 1e8 {
				s.add(at, total)
				r := rate * (1 + 0.1*rng.Float64())
				if v, ok := w.grow[node+" "+name]; ok && at >= happens && at < ends {
					r = v
				}
				if v, ok := w.then[node+" "+name]; ok && at >= happens+later && at < ends+later {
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
		if node == host {
			continue
		}
		for name, usual := range usualGauges {
			if name == "link.to_"+node+"_ns" {
				continue
			}
			s := &series{}
			for at := int64(0); at <= over; at += 1e8 {
				v := usual * (1 + 0.1*rng.Float64())
				if x, ok := w.gauge[node+" "+name]; ok && at >= happens && at < ends {
					v = x
				}
				s.add(at, v)
			}
			n[name] = s
		}
		role := &series{}
		for at := int64(0); at <= over; at += 1e8 {
			role.add(at, map[string]float64{"n1": 2}[node])
		}
		n["runtime.raft_role"] = role
	}
	return o
}

// limitTo restricts the observations to s, and returns o.
func (o *Observed) during(s span) *Observed {
	o.ops, o.start, o.end = o.due(s), s.from, s.to
	return o
}

var slowDisk = map[string]float64{"n1 device.fsync_ns": 8e8, "n1 device.fsync_count": 60}

// formatDiagnosis returns a diagnosis on one line: the answer, followed by "culprit@node role" for each suspect.
func said(d run.Diagnosis) string {
	got := []string{string(d.Answer)}
	for _, s := range d.Suspects {
		got = append(got, s.Culprit+"@"+s.Node, s.Role)
	}
	return strings.Join(got, " ")
}

// TestUnmeasuredWaitStaysUnexplained checks that no culprit is named by elimination, and that locks are not ruled out
// without a meter for them.
func TestNothingIsNamedByElimination(t *testing.T) {
	d := world{slow: 20e6, reads: 20e6}.observed().Diagnose(Options{BlackBox: true})
	if d.Answer != run.Unclear || d.Bottleneck.Culprit != run.CulpritUnknown {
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

// TestSlowDiskIsBlamedOnlyIfItOutlastsThrottling checks that a slow disk counts as an effect of throttling while the
// node is throttled, and as a cause of its own if it stays slow afterwards.
func TestAnEffectDoesNotOutlastItsCause(t *testing.T) {
	quota := map[string]float64{"n1 cgroup.throttled_ns": 8e8, "n1 cgroup.throttled": 4}
	disk := map[string]float64{"n1 device.fsync_ns": 8e8, "n1 device.fsync_count": 100}
	one := map[string]float64{}
	maps.Copy(one, quota)
	maps.Copy(one, disk)
	for _, tt := range []struct {
		world world
		want  string
	}{
		{world{grow: one, slow: 60e6, reads: 60e6}, "named throttling@n1 leader"},
		{world{grow: quota, then: disk, slow: 60e6, reads: 60e6}, "named throttling@n1 leader disk@n1 leader"},
	} {
		if got := said(tt.world.observed().Diagnose(Options{})); got != tt.want {
			t.Errorf("%s, want %s", got, tt.want)
		}
	}
}

// TestShortCauseIsFoundInLongSlowdown checks that the seconds of backlog after a cause do not hide it.
func TestAShortCauseInALongSlowdown(t *testing.T) {
	o := world{grow: slowDisk, slow: 60e6}.observed()
	f := o.examine(&group{span: span{happens, over}}, []span{{0, happens}})
	if named, _ := f.causes(); len(named) == 0 || named[0].state != run.InDisk {
		t.Errorf("causes %+v, want the disk", named)
	}
}

// TestBaselineUnderOneSecondSuffices diagnoses a fault that starts just after the run does.
func TestLittleBaseline(t *testing.T) {
	o := world{grow: slowDisk, slow: 60e6, reads: 60e6}.observed().during(span{happens - 13e8, happens + 17e8})
	if d := o.Diagnose(Options{}); d.Answer != run.Named {
		t.Errorf("%s: %s, want the disk", d.Answer, d.Text)
	}
}

func TestEachCulpritIsNamed(t *testing.T) {
	for _, tt := range []struct {
		name  string
		world world
		want  string
	}{
		{"nothing", world{}, "none"},
		{"a quota", world{grow: map[string]float64{"n1 cgroup.throttled_ns": 6e8, "n1 cgroup.throttled": 10, "n1 sched.wait_ns": 2e9}, slow: 15e6, reads: 12e6}, "named throttling@n1 leader"},
		{"other processes", world{grow: map[string]float64{"n1 sched.wait_ns": 3e9, "host host.busy_ns": 2e9}, slow: 15e6, reads: 5e6}, "named cpu@n1 leader"},
		{"a slow disk", world{grow: map[string]float64{"n1 device.fsync_ns": 8e8, "n1 device.fsync_count": 60}, slow: 20e6}, "named disk@n1 leader"},
		{"a follower's slow disk", world{grow: map[string]float64{"n3 device.fsync_ns": 9e8, "n3 device.fsync_count": 45}}, "hidden disk@n3 follower"},
		{"a slow link", world{gauge: map[string]float64{"n1 link.to_n2_ns": 8e6, "n1 link.to_n3_ns": 8e6}, slow: 14e6, reads: 12e6}, "named network@n1 leader"},
		{"one link that commits wait for", world{gauge: map[string]float64{"n1 link.to_n2_ns": 2e7}, slow: 21e6}, "named network@n2 follower"},
		{"one link that they do not", world{gauge: map[string]float64{"n1 link.to_n2_ns": 2e7}}, "hidden network@n2 follower"},
		{"a queue behind a saturated disk", world{grow: map[string]float64{"n1 device.fsync_ns": 1e9, "n1 device.fsync_count": 80}, slow: 600e6, reads: 600e6}, "named disk@n1 leader"},
		{"an fsync that hangs", world{grow: map[string]float64{"n1 device.fsync_ns": 1e9, "n1 device.fsync_count": 0}, slow: 900e6}, "named disk@n1 leader"},
		{"a flood", world{grow: map[string]float64{"n1 tcp.interface_sent_bytes": 4e8, "n2 tcp.interface_received_bytes": 2e8}, slow: 20e6}, "named network@n1 leader"},
		{"a lock", world{grow: map[string]float64{"n1 runtime.lock_apply_hold_ns": 6e8, "n1 runtime.lock_apply_hold_count": 100}, slow: 11e6}, "named locks@n1 leader"},
		{"a codec", world{grow: map[string]float64{"n1 runtime.codec_encode_ns": 4e8, "n1 sched.wait_ns": 3e8}, slow: 9e6}, "named serialization@n1 leader"},
		{"pauses of the collector", world{grow: map[string]float64{"n1 runtime.gc_pause_ns": 2e8, "n1 runtime.gc_pause_count": 2}, slow: 9e6, reads: 9e6}, "named gc@n1 leader"},
		{"a frozen node", world{gauge: map[string]float64{"n1 sched.stopped": 1}, slow: 90e6, reads: 90e6}, "named pause@n1 leader"},
		{"no memory", world{grow: map[string]float64{"n1 cgroup.memory_some_ns": 3e8, "n1 sched.wait_ns": 3e8}, slow: 6e6, reads: 4e6}, "named memory@n1 leader"},
		{"two at once", world{grow: map[string]float64{"n1 device.fsync_ns": 8e8, "n1 device.fsync_count": 80, "n1 runtime.lock_apply_hold_ns": 6e8, "n1 runtime.lock_apply_hold_count": 80}, slow: 20e6}, "several disk@n1 leader locks@n1 leader"},
		{"a lock while the host is slower", world{grow: map[string]float64{"n1 runtime.lock_apply_hold_ns": 1.2e8, "n1 runtime.lock_apply_hold_count": 250, "n1 cgroup.cpu_ns": 7e8, "n2 cgroup.cpu_ns": 7e8, "n3 cgroup.cpu_ns": 7e8}, slow: 12e5}, "named locks@n1 leader"},
		{"nothing that is known", world{slow: 20e6, reads: 20e6}, "unclear"},
	} {
		d := tt.world.observed().Diagnose(Options{})
		for _, s := range d.Suspects {
			if off := s.Onset - happens; off < -5e8 || off > 5e8 {
				t.Errorf("%s: onset %.2f s, want 10 s", tt.name, float64(s.Onset)/1e9)
			}
		}
		if got := said(d); got != tt.want {
			t.Errorf("%s: %s, want %s: %s", tt.name, got, tt.want, d.Text)
		}
		if len(d.Slow) > 1 || tt.want != "none" && len(d.Slow) != 1 {
			t.Errorf("%s: %d slow times", tt.name, len(d.Slow))
		}
		if d.Answer == run.Named && len(d.Slow[0].RuledOut) < 3 {
			t.Errorf("%s: only %v was ruled out", tt.name, d.Slow[0].RuledOut)
		}
	}
}

// TestFaultOnAllNodesIsSharedOnlyIfHostIsSlow checks that a fault on all nodes is attributed to the host only if the
// host's own probe is slow too.
func TestWhatAllNodesHave(t *testing.T) {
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
		world      world
		host       float64 // latency of the host's fsync probe during the fault, in ns
		want, text string
	}{
		{"all links", world{gauge: links, slow: 16e6}, 3e5, "named network@n1 leader", ""},
		{"all disks, mildly", world{grow: mild, slow: 4e6, reads: 2e6}, 15e5, "named disk@n1 leader", "shared by all"},
		{"all disks", world{grow: disks, slow: 20e6}, 3e5, "named disk@n1 leader", "(leader): fsync"},
		{
			"the host's disk",
			world{grow: disks, slow: 20e6},
			14e6, "named disk@n1 leader", "shared by all nodes",
		},
	} {
		o, probe := tt.world.observed(), &series{}
		for at := int64(0); at <= over; at += 5e8 {
			probe.add(at, map[bool]float64{false: 3e5, true: tt.host}[at >= happens && at < ends])
		}
		o.nodes[host]["host.fsync_ns"] = probe
		if d := o.Diagnose(Options{}); said(d) != tt.want || !strings.Contains(d.Text, tt.text) {
			t.Errorf("%s: %s, want %s: %s", tt.name, said(d), tt.want, d.Text)
		}
	}
}

// TestNewLeaderIsComparedWithOldLeader checks that the extra work of a new leader neither counts as a slowdown nor
// hides one.
func TestANewLeaderIsComparedWithTheOldOne(t *testing.T) {
	const handover = happens - 2e9
	for want, w := range map[string]world{
		"none":                 {},
		"named disk@n2 leader": {grow: map[string]float64{"n2 device.fsync_ns": 8e8, "n2 device.fsync_count": 60}, slow: 20e6},
	} {
		o := w.observed().during(span{0, 2 * happens})
		o.leaders = []run.Event{{Node: "n1"}, {T: handover, Node: "n2"}}
		for _, node := range []string{"n1", "n2", "n3"} {
			delete(o.nodes[node], "runtime.raft_role")
			waited, calls, n := &series{counter: true}, &series{counter: true}, 0.0
			for at := int64(0); at <= over; at += 1e8 {
				waited.add(at, n*1e6)
				calls.add(at, n)
				n += 25 * float64(btoi(node == o.leading(span{at, at})))
			}
			o.nodes[node]["runtime.downstream_wait_ns"], o.nodes[node]["runtime.downstream_wait_count"] = waited, calls
		}
		if d := o.Diagnose(Options{}); said(d) != want {
			t.Errorf("%s, want %s: %s", said(d), want, d.Text)
		}
		for _, e := range o.episodes(nil) {
			if e.state == run.OnDependent && e.length() > hiccup {
				t.Errorf("%s: the new leader's writes to the cache are an episode: %+v", want, e)
			}
		}
	}
}

// TestRolesWithoutRaftRoleMetric checks that leader events take precedence over traffic, and that a single node has no
// role.
func TestRolesOfAnyProgram(t *testing.T) {
	o := world{grow: map[string]float64{"n2 device.fsync_ns": 8e8, "n2 device.fsync_count": 60}, slow: 20e6}.observed()
	for _, n := range o.nodes {
		delete(n, "runtime.raft_role")
	}
	o.leaders = []run.Event{{Node: "n1"}, {T: happens / 2, Node: "n2"}}
	if got := said(o.Diagnose(Options{})); got != "named disk@n2 leader" {
		t.Error(got)
	}
	o.leaders, o.nodes = nil, map[string]numbers{"n2": o.nodes["n2"]}
	if got := said(o.Diagnose(Options{})); got != "named disk@n2 " {
		t.Errorf("alone: %s", got)
	}
}

func TestLostPacketsCountWhereTheyMeet(t *testing.T) {
	o := world{slow: 30e6, reads: 30e6}.observed()
	for _, to := range []string{"n2", "n3"} {
		sent, arrived := &series{counter: true}, &series{counter: true}
		for at := int64(0); at <= over; at += 1e8 {
			sent.add(at, float64(at/1e8))
			arrived.add(at, float64(at/1e8-(min(max(at, happens), ends)-happens)/5e8))
		}
		o.nodes["n1"]["link.to_"+to+"_sent"], o.nodes["n1"]["link.to_"+to+"_arrived"] = sent, arrived
	}
	if d := o.Diagnose(Options{}); said(d) != "named network@n1 leader" || !strings.Contains(d.Text, "packet loss") {
		t.Error(d.Text)
	}
}

// TestSlowdownForMostOfRunIsNamed checks that the first seconds of the run serve as the baseline.
func TestASlowdownForMostOfARun(t *testing.T) {
	o := world{grow: slowDisk, slow: 20e6}.observed().during(span{happens - 25e8, ends})
	if got := said(o.Diagnose(Options{})); got != "named disk@n1 leader" {
		t.Error(got)
	}
}
