package scenarios

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/scenarios/internal/yamldoc"
)

// smallScenarioWithField returns smallScenario with the field at path set to value. The path "fault" replaces the
// scenario's fault.
func smallScenarioWithField(t *testing.T, path, value string) string {
	t.Helper()
	if path == "fault" {
		return strings.Replace(smallScenario, "disk.delay: {on: leader, op: fsync, add: 20ms}", value, 1)
	}
	doc, _ := openDocument([]byte(smallScenario), "x.yaml")
	steps, err := doc.parsePath(path)
	if err != nil {
		t.Fatal(err)
	}
	return doc.withEditedText(steps, value).text
}

// TestAlternativeSpellingsParseIdentically checks that each alternative spelling of a value parses to the same scenario
// as the standard spelling, and that the JSON schema accepts it.
func TestAlternativeSpellingsParseIdentically(t *testing.T) {
	s := decodedSchema(t)
	for _, tt := range [][3]string{
		{"timeline.baseline", "1min", "1m"},
		{"timeline.baseline", "4 Secs", "4s"},
		{"timeline.baseline", ".5s", "500ms"},
		{"timeline.faults[0].at", "0", "0s"},
		{"workload.load.rate", "300 op/s", "300/s"},
		{"workload.load.rate", "1.5K RPS", "1500/s"},
		{"workload.load.rate", `"0,5/s"`, "0.5/s"},
		{"workload.load.rate", "600/min", "10/s"},
		{"workload.load.rate", "50 % of Max", "50% of max"},
		{"workload.load", "{closed: Yes, clients: 1k}", "{closed: true, clients: 1000}"},
		{"workload.load", "CLOSED", "closed"},
		{"workload.value", "1KB", "1000B"},
		{"workload.value", "4Ki", "4KiB"},
		{"workload.mix", "{GET: 50 %, Put: 50%, cas: 0}", "{get: 50%, put: 50%, cas: 0%}"},
		{"workload.keys", "{count: 10K, dist: Zipfian}", "{count: 10000, dist: zipf}"},
		{"workload.endpoints", "N2", "n2"},
		{"workload.compression", "3X", "3x"},
		{"network", "WAN", "wan"},
		{"network", "{limit: 1Gbps, congestion: Reno}", "{limit: 1Gbit/s, congestion: reno}"},
		{"network", "{limit: 10MB/s}", "{limit: 80Mbit/s}"},
		{
			"target", "{kind: Etcd, config: {reads: Serializable, quota: 1G}}",
			"{kind: etcd, config: {reads: serializable, quota: 1GB}}",
		},
		{"target", "{kind: nats, config: {sync_interval: 2min}}", "{kind: nats, config: {sync_interval: 2m}}"},
		{"tags", "a, b", "[a, b]"},
		{
			"fault", "disk.delay: {on: [n1, N2], op: FSYNC, add: 20 msec}",
			`disk.delay: {on: "n1,n2", op: fsync, add: 20ms}`,
		},
		{
			"fault", "disk.delay: {on: Leader of Key K7, add: 5ms +/- 1ms}",
			"disk.delay: {on: leader of key K7, add: 5ms ± 1ms}",
		},
		{"fault", "net.partition: {split: [n1, [n2, n3]]}", `net.partition: {split: "n1 | n2,n3"}`},
		{"fault", "net.partition: {isolate: [Leader]}", "net.partition: {isolate: leader}"},
		{"fault", "net.rate: {from: Every Pair, limit: 100mbit}", "net.rate: {from: every pair, limit: 100Mbit/s}"},
		{"fault", "net.delay: {from: n1, trace: [5ms, 20 msec]}", `net.delay: {from: n1, trace: "5ms,20ms"}`},
		{"fault", "cpu.quota: {on: n1, percent: 500m}", "cpu.quota: {on: n1, percent: 50%}"},
		{"fault", "neighbour.noisy: {on: n1, cpu: 1.5 cores}", "neighbour.noisy: {on: n1, cpu: 150%}"},
		{"fault", "cpu.pin: {on: n1, cpus: [0, 1]}", `cpu.pin: {on: n1, cpus: "0,1"}`},
		{"fault", "memory.limit: {on: n1, limit: 512Mi}", "memory.limit: {on: n1, limit: 512MiB}"},
		{"fault", "disk.iops: {on: n1, limit: 100 IOPS}", "disk.iops: {on: n1, limit: 100}"},
		{"fault", "disk.contend: {on: n1, rate: 100/s}", "disk.contend: {on: n1, rate: 100}"},
		{"fault", "disk.rate: {on: n1, limit: 80Mbit/s}", "disk.rate: {on: n1, limit: 10MB/s}"},
		{"timeline.faults[0].profile", "{trace: [0 10 %, 1 sec 100%]}", `{trace: "0s 10%, 1s 100%"}`},
	} {
		src := smallScenarioWithField(t, tt[0], tt[1])
		got, err := Parse([]byte(src), "x.yaml")
		want, wantErr := Parse([]byte(smallScenarioWithField(t, tt[0], tt[2])), "x.yaml")
		if err != nil || wantErr != nil {
			t.Errorf("%s: %v, %v", tt[1], err, wantErr)
			continue
		}
		if diff := cmp.Diff(withoutPositions(want), withoutPositions(got)); diff != "" {
			t.Errorf("%s is not %s:\n%s", tt[1], tt[2], diff)
		}
		n, _ := yamldoc.Parse(src)
		if why := schemaViolation(s, s, n, ""); why != "" {
			t.Errorf("the schema refuses %s: %s", tt[1], why)
		}
	}
}

func TestErrorHintsSuggestTheIntendedValue(t *testing.T) {
	for _, tt := range [][3]string{
		{"timeline.baseline", "4", "write 4s"},
		{"timeline.faults[0].for", "4", "write 4s"},
		{"timeline.baseline", "4000", "write 4000ms or 4000s"},
		{"workload.timeout", "2", "write 2s or 2ms"},
		{"workload.timeout", "500", "write 500ms or 500s"},
		{"workload.mix", "{get: 0.5, put: 50%}", "write 50%"},
		{"workload.mix", "{GET: 50%, SET: 50%}", `did you mean "put"?`},
		{"workload.load.rate", "1,000/s", "write 1000/s or 1/s"},
		{"network", "{limit: 100M}", "write 100Mbit/s or 100MB/s"},
		{"fault", "net.loss: {from: n1, percent: 0.05}", "write 5% or 0.05%"},
		{"fault", "disk.rate: {on: n1, limit: 10Mb/s}", "write 10MB/s or 10Mbit/s"},
		{"fault", "cpu.quota: {on: n1, percent: 2}", "write 2% or 2 cores"},
		{"fault", "cpu.quota: {on: n1, percent: 0.5}", "write 50%"},
		{"fault", "memory.limit: {on: n1, limit: 512}", "write 512MiB or 512GiB"},
		{"fault", "process.kill: {on: n1, restart: 3}", "write 3s"},
		{"fault", "kill: {on: leader}", `did you mean "process.kill"?`},
		{"fault", "latency: {on: leader}", "choose your own value for add"},
		{"workload.load.rate", "\u201c5/s\u201d", "a curly quote (U+201C)"},
		{"expect[1]", "p99(set) < 5ms", "write p99(put) < 5ms"},
		{"expect[1]", "diagnosis is disk@leeder", `did you mean "leader"?`},
		{"expect[1]", "p101 < 5ms", "at most p100"},
	} {
		_, err := Parse([]byte(smallScenarioWithField(t, tt[0], tt[1])), "x.yaml")
		e, ok := errors.AsType[*Error](err)
		if !ok || (!strings.HasSuffix(e.Msg, tt[2]) && !strings.Contains(e.Hint, tt[2])) {
			t.Errorf("%s: %v\nwant %s", tt[1], err, tt[2])
		}
	}
}

func TestErrorHintIdentifiesANoBreakSpaceAfterAColon(t *testing.T) {
	for i := range len(smallScenario) - 1 {
		if smallScenario[i:i+2] != ": " {
			continue
		}
		line := 1 + strings.Count(smallScenario[:i], "\n")
		_, err := Parse([]byte(smallScenario[:i+1]+"\u00a0"+smallScenario[i+2:]), "x.yaml")
		errs, _ := errors.AsType[Errors](err)
		if err == nil { // Inside braces, the YAML library treats a no-break space as an ordinary space.
			continue
		}
		if !slices.ContainsFunc(errs,
			func(e *Error) bool { return e.Line == line && strings.Contains(e.Hint, "no-break space") }) {
			t.Errorf("after %q: %v", smallScenario[max(0, i-10):i], err)
		}
	}
}

func TestCommandLineAcceptsAlternativeSpellingsOfValues(t *testing.T) {
	f, err := ParseFault("CPU.Quota", []string{"on=[N1,n2]", "percent=250m", "for=1min"}, 3, 1, false)
	if err != nil || f.On != "n1,n2" || f.Params.Float("percent") != 25 || f.End != time.Minute {
		t.Errorf("ParseFault = %+v, %v", f, err)
	}
	src := smallScenarioWithField(t, "workload.mix", "{GET: 10%, PUT: 90%}")
	s, _, err := parse([]byte(src), "x.yaml",
		[]string{"workload.mix.get=30%", "workload.mix.PUT=70%", "timeline.faults[0].disk.delay.on=[n1, n2]"})
	if err != nil || s.Workload.Mix[0].P != 0.3 || s.Timeline.Faults[0].On != "n1,n2" {
		t.Errorf("parse = %+v, %v", s, err)
	}
}

// TestRaisingACPUQuotaAcceptsTheSameUnitsAsSettingIt checks that a limit.raise fix accepts the same units as the
// cpu.quota fault whose limit it raises.
func TestRaisingACPUQuotaAcceptsTheSameUnitsAsSettingIt(t *testing.T) {
	src := strings.Replace(smallScenarioWithField(t, "fault", "cpu.quota: {on: n1, percent: 100m}"), "  recovery:",
		"  fixes: [{at: 1s, limit.raise: {fault: F1, to: 2 CPUs}}]\n  recovery:", 1)
	s, err := Parse([]byte(src), "x.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if got := s.resolveFix(&s.Timeline.Fixes[0], 0).Params.Float("percent"); got != 200 {
		t.Errorf("the new limit is %v%%", got)
	}
}
