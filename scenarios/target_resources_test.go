package scenarios

import (
	"strings"
	"testing"
	"time"

	"brownout/internal/plan"
)

// resolveWithLine parses and resolves a minimal scenario whose third line is text. faults is appended to the fields of
// its timeline.
func resolveWithLine(text, faults string) (*plan.Plan, error) {
	s, err := Parse([]byte("version: 1\nname: x\n"+text+"\ntimeline: {baseline: 1s"+faults+"}\n"), "x.yaml")
	if err != nil {
		return nil, err
	}
	return resolve(s, 1, "", describeNoOps)
}

func TestParseNodeResourceLimits(t *testing.T) {
	for _, tt := range []struct {
		text string
		want plan.Resources // expected resources of node n3
	}{
		{"resources: {cpu: 500m, memory: 512Mi}", plan.Resources{CPU: 50, MemoryBytes: 512 << 20}},
		{"resources: {limits: {cpu: 1.5, memory: 1G}}", plan.Resources{CPU: 150, MemoryBytes: 1e9}},
		{"resources: {cpu: 20%, memory: 134217728}", plan.Resources{CPU: 20, MemoryBytes: 128 << 20}},
		{
			"resources: {disk: {latency: 1ms, iops: 3k, bandwidth: 125Mi}}",
			plan.Resources{Latency: time.Millisecond, IOPS: 3000, Bandwidth: 125 << 20},
		},
		{"resources: {cpu: 1, memory: 1Gi, overrides: {n3: {cpu: 2}}}", plan.Resources{CPU: 200, MemoryBytes: 1 << 30}},
		{
			"groups: {a: {nodes: 2}, b: {resources: {cpu: 250m}}}, resources: {cpu: 1, disk: {iops: 100/s}}",
			plan.Resources{CPU: 25, IOPS: 100},
		},
	} {
		p, err := resolveWithLine("target: {"+tt.text+"}", "")
		if err != nil {
			t.Errorf("%s: %v", tt.text, err)
		} else if got := p.Target.Resources.Of("n3", "b"); got != tt.want || p.HurtsDisks() != got.LimitsDisk() {
			t.Errorf("%s: %+v, want %+v", tt.text, got, tt.want)
		}
	}
}

func TestDelayOfALinkComesFromTheLastMatchingRule(t *testing.T) {
	p, err := resolveWithLine(`network:
  delay: 1ms
  regions: {east: [n1, n2, client], west: n3}
  delays:
    - {between: [east, west], rtt: 60ms}
    - {between: east, delay: 2ms}
    - {from: n3, to: n2, delay: 40ms}
    - {between: [client, n1], delay: 0}
target: {nodes: 4}`, ", faults: [{at: 0s, for: 1s, net.partition: {split: east | west}}]")
	if err != nil {
		t.Fatal(err)
	}
	for link, ms := range map[string]time.Duration{
		"n1>n3": 30, "n3>client": 30, "n2>n3": 30, "n3>n2": 40, "n1>n2": 2, "n1>client": 0, "n4>n1": 1,
	} {
		from, to, _ := strings.Cut(link, ">")
		if got := p.Network.Link(plan.Endpoint{Name: from}, plan.Endpoint{Name: to}).Delay; got != ms*time.Millisecond {
			t.Errorf("%s: %v, want %d ms", link, got, ms)
		}
	}
	if got := p.Faults[0].Split; got != "n1,n2 | n3" {
		t.Errorf("the split of two regions is %q", got)
	}
}

func TestInvalidResourceLimitsRegionsAndLinkDelaysAreRejected(t *testing.T) {
	for text, want := range map[string]string{
		"target: {resources: {cpu: 0}}":                                   "1%",
		"target: {resources: {memory: 512}}":                              "1MiB",
		"target: {resources: {requests: {cpu: 1}}}":                       "only limits",
		"target: {resources: {overrides: {n9: {cpu: 1}}}}":                `no node or group "n9"`,
		"target: {disk: plain, resources: {disk: {iops: 100}}}":           "requires slowfs",
		"target: {placement: numa}":                                       "not one of auto, off",
		"network: {regions: {leader: n1}}":                                "cannot name a region",
		"network: {regions: {a: n1, b: all}}":                             "n1 is also in a",
		"network: {delays: [{between: [n1, west], delay: 1ms}]}":          `region "west"`,
		"network: {delays: [{from: n1, delay: 1ms}]}":                     "either between, or from and to",
		"network: {delays: [{between: [n1, n2]}]}":                        "rtt",
		"network: {delays: [{between: n1, delay: 1ms}]}":                  "applies to no link",
		"network: {delays: [{between: [n1, n2], rtt: 2ms, jitter: 2ms}]}": "out of range",
	} {
		_, err := resolveWithLine(text, "")
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "x.yaml:3") {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}
