package scenarios

import (
	"strings"
	"testing"
)

func TestSectionWithAnEverydayMistakeGetsOneErrorWithTheCorrectedSection(t *testing.T) {
	scenarioWith := func(section string) string {
		return scenarioWithFault("  - {at: 0s, for: 3s, process.kill: {on: n1}}") + section
	}
	for _, tt := range []struct{ guess, want string }{
		{"target:\n  - kind: etcd\n  - nodes: 3", "target: {kind: etcd, nodes: 3}"},
		{"target:\nkind: etcd\nnodes: 3", "target: {kind: etcd, nodes: 3}"},
		{"target: {kind: etcd, etcd: {nodes: 3}}", "target: {kind: etcd, nodes: 3}"},
		{"target: {nodes: three}", "target: {nodes: 3}"},
		{"target: {resources: {ram: 512MB}}", "target: {resources: {memory: 512MB}}"},
		{"workload:\n  load:\n  rate: 9/s\n  clients: 4", "workload: {load: {rate: 9/s, clients: 4}}"},
		{"workload: {mix: [get, put]}", "workload: {mix: {get: 50%, put: 50%}}"},
		{"target:\n  groups: [{name: db, nodes: 3}]", "target: {groups: {db: {nodes: 3}}}"},
		{"workload: {mix: 80/20}", "workload: {mix: {get: 80%, put: 20%}}"},
		{"workload: {value: 2 kilobytes}", "workload: {value: 2KB}"},
	} {
		checkCorrectedEntry(t, scenarioWith, tt.guess, tt.want)
	}
}

func TestFaultWithAnEverydayMistakeGetsOneErrorWithTheCorrectedEntry(t *testing.T) {
	scenarioWith := func(items string) string { return scenarioWithFault("  " + strings.TrimSpace(items)) }
	for _, guess := range []string{
		"  - at: 0s\n    for: 5s\n    disk.delay:\n    on: leader\n    add: 5ms",
		"  - at: 0s\n  - for: 5s\n  - disk.delay: {on: leader, add: 5ms}",
		"  - {at: start, for: 5s, disk.delay: {on: leader, add: 5ms}}",
		"  - {at: 0s, for: 5s, disk.delay: {on: the leader, add: 5ms}}",
		"  - {at: 0s, for: 5s, disk.delay: [{on: leader}, {add: 5ms}]}",
	} {
		checkCorrectedEntry(t, scenarioWith, guess, "- {at: 0s, for: 5s, disk.delay: {on: leader, add: 5ms}}")
	}
}

func TestHTTPRequestWithAnEverydayMistakeGetsOneErrorWithTheCorrectedEntry(t *testing.T) {
	scenarioWith := func(items string) string {
		return scenarioWithFault("  - {at: 0s, for: 3s, process.kill: {on: n1}}") +
			"target: {kind: exec, nodes: 1, command: ./app, port: 80}\n" +
			"workload:\n  kind: http\n  requests:\n  " + items
	}
	for _, guess := range []string{"- GET /a", "- {method: GET, url: /a}", "- method: GET\n  - path: /a"} {
		checkCorrectedEntry(t, scenarioWith, guess, `- {method: GET, path: "/a"}`)
	}
}
